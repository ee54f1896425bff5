# mha-stored: the dqlite node, its network front, and the SQL front end. The library is everything but main.
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(CRYPTO REQUIRED IMPORTED_TARGET libcrypto libssl)
add_subdirectory(dqlite)

# The cluster's own schema travels inside the program: a C array made of schema/mha/NNN_name.sql, in order.
mha_embed(migrations_mha.c migrations ${CMAKE_SOURCE_DIR}/schema/mha/[0-9][0-9][0-9]_*.sql)

# The SQL that fills the catalogue for PostgreSQL's clients.
mha_embed(catalog_sql.c texts frontend/shadow/*.sql)

file(GLOB_RECURSE SOURCES CONFIGURE_DEPENDS shim/*.c dq/*.c raft/*.c node/*.c backup/*.c db/*.c admin/*.c offline/*.c frontend/*.c)
add_library(store STATIC ${SOURCES} migrations_mha.c catalog_sql.c ${DQLITE_PRIVATE})
set_source_files_properties(${DQLITE_PRIVATE} PROPERTIES GENERATED ON EXTERNAL_OBJECT ON)
add_dependencies(store dqlite_private)
target_include_directories(store SYSTEM PUBLIC ${DQLITE_INCLUDE})
target_link_libraries(store PUBLIC base tls PkgConfig::LZ4 PkgConfig::SQLITE PkgConfig::UV PkgConfig::JANSSON PkgConfig::CRYPTO PkgConfig::ZSTD
  Threads::Threads)

target_compile_definitions(store PRIVATE MHA_VERSION="${PROJECT_VERSION}")
set_target_properties(store PROPERTIES POSITION_INDEPENDENT_CODE ON C_VISIBILITY_PRESET hidden) # for libmha4rdb

add_executable(mha-stored main.c)
target_link_libraries(mha-stored PRIVATE store)

add_subdirectory(client)
