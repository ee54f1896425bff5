# mha-stored: the dqlite node, its network front, and the SQL front end.
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8>=10.32)
include(${CMAKE_SOURCE_DIR}/contrib/pinned.cmake)
add_subdirectory(sqlite)
add_subdirectory(dqlite)

# Every layer is part of libmha4rdb too, which shows nothing but its own calls.
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_C_VISIBILITY_PRESET hidden)

# The cluster's own schema travels inside the program, and so does the SQL that fills the catalogue for PostgreSQL's clients.
mha_embed(migrations_mha.c migrations ${CMAKE_SOURCE_DIR}/schema/mha/[0-9][0-9][0-9]_*.sql)
mha_embed(catalog_sql.c texts frontend/shadow/*.sql)

mha_layer(shim LIBS sqlite PkgConfig::UV Threads::Threads)
target_compile_definitions(store_shim PRIVATE SQLITE_ENABLE_PREUPDATE_HOOK) # sqlite3.h declares it only then

add_library(store_dqlite STATIC ${DQLITE_PRIVATE})
set_source_files_properties(${DQLITE_PRIVATE} PROPERTIES GENERATED ON EXTERNAL_OBJECT ON)
set_target_properties(store_dqlite PROPERTIES LINKER_LANGUAGE C)
add_dependencies(store_dqlite dqlite_private)
target_include_directories(store_dqlite SYSTEM INTERFACE ${DQLITE_INCLUDE})
target_link_libraries(store_dqlite INTERFACE store_shim PkgConfig::LZ4)

mha_layer(dq SOURCES migrations_mha.c)
mha_layer(raft)
mha_layer(node)
mha_layer(backup LIBS PkgConfig::ZSTD)
target_compile_definitions(store_backup PRIVATE MHA_VERSION="${PROJECT_VERSION}")
mha_layer(db)
mha_layer(admin)
mha_layer(offline)
mha_layer(frontend/pg)
target_compile_definitions(store_frontend_pg PRIVATE MHA_VERSION="${PROJECT_VERSION}")
mha_layer(frontend/text)
mha_layer(frontend/value LIBS m)
mha_layer(frontend/function LIBS PkgConfig::PCRE2)
mha_layer(frontend/parse)
mha_layer(frontend/shadow SOURCES catalog_sql.c)
mha_layer(frontend/translate)
mha_layer(frontend/ddl)
mha_layer(frontend/statement)
mha_layer(frontend/work)
mha_layer(frontend/session)
mha_layer(frontend/protocol)
mha_layer(frontend)

add_library(store INTERFACE)
target_link_libraries(store INTERFACE store_offline store_frontend)

add_executable(mha-stored main.c)
target_link_libraries(mha-stored PRIVATE store)

add_subdirectory(client)
