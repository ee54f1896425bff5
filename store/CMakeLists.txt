# mha-stored: the dqlite node, its network front, and the SQL front end. The library is everything but main.
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(CRYPTO REQUIRED IMPORTED_TARGET libcrypto libssl)
add_subdirectory(dqlite)

# The cluster's own schema travels inside the program: a C array made of schema/mha/NNN_name.sql, in order.
file(GLOB MIGRATIONS CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/schema/mha/[0-9][0-9][0-9]_*.sql)
set(MIGRATIONS_C ${CMAKE_CURRENT_BINARY_DIR}/migrations_mha.c)
add_custom_command(
  OUTPUT ${MIGRATIONS_C}
  COMMAND ${CMAKE_COMMAND} -D "FILES=${MIGRATIONS}" -D "OUT=${MIGRATIONS_C}" -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS ${MIGRATIONS} ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  VERBATIM)

# The SQL that fills the catalogue for PostgreSQL's clients.
foreach(name catalog catalog_base catalog_information)
  set(TEXT_C ${CMAKE_CURRENT_BINARY_DIR}/${name}_sql.c)
  add_custom_command(
    OUTPUT ${TEXT_C}
    COMMAND ${CMAKE_COMMAND} -D FILE=${CMAKE_CURRENT_SOURCE_DIR}/frontend/shadow/${name}.sql -D NAME=${name}_sql -D OUT=${TEXT_C}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/embed_text.cmake
    DEPENDS frontend/shadow/${name}.sql embed_text.cmake
    VERBATIM)
  list(APPEND CATALOG_C ${TEXT_C})
endforeach()

file(GLOB_RECURSE SOURCES CONFIGURE_DEPENDS shim/*.c dq/*.c raft/*.c node/*.c backup/*.c db/*.c admin/*.c offline/*.c frontend/*.c)
add_library(store STATIC ${SOURCES} ${MIGRATIONS_C} ${CATALOG_C} ${DQLITE_PRIVATE})
set_source_files_properties(${DQLITE_PRIVATE} PROPERTIES GENERATED ON EXTERNAL_OBJECT ON)
add_dependencies(store dqlite_private)
target_include_directories(store SYSTEM PUBLIC ${DQLITE_INCLUDE})
target_link_libraries(store PUBLIC base tls PkgConfig::LZ4 PkgConfig::SQLITE PkgConfig::UV PkgConfig::JANSSON PkgConfig::CRYPTO PkgConfig::ZSTD
  Threads::Threads)

target_compile_definitions(store PRIVATE MHA_VERSION="${PROJECT_VERSION}")
set_target_properties(store PROPERTIES POSITION_INDEPENDENT_CODE ON C_VISIBILITY_PRESET hidden) # for libmha4rdb

add_executable(mha-stored main.c)
target_link_libraries(mha-stored PRIVATE store)

# For the test that shows what the lease is good for; its own admin_lease.c comes before the library's, which is then not taken.
add_executable(mha-stored-without-lease main.c admin/admin_lease.c)
target_link_libraries(mha-stored-without-lease PRIVATE store)
target_compile_definitions(mha-stored-without-lease PRIVATE MHA_WITHOUT_LEASE)
set_target_properties(mha-stored-without-lease PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests/broken OUTPUT_NAME mha-stored)

# For tests of upgrades: mha-stored-next knows the migrations of one more folder, as the next release would.
set(MHA_EXTRA_MIGRATIONS ${CMAKE_SOURCE_DIR}/tests/data/migrations CACHE PATH "further migrations for mha-stored-next; empty: none")
file(GLOB EXTRA_MIGRATIONS CONFIGURE_DEPENDS ${MHA_EXTRA_MIGRATIONS}/*.sql)
if(EXTRA_MIGRATIONS)
  set(NEXT_C ${CMAKE_CURRENT_BINARY_DIR}/migrations_next.c)
  add_custom_command(
    OUTPUT ${NEXT_C}
    COMMAND ${CMAKE_COMMAND} -D "FILES=${MIGRATIONS};${EXTRA_MIGRATIONS}" -D "OUT=${NEXT_C}" -D RENUMBER=1 -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS ${MIGRATIONS} ${EXTRA_MIGRATIONS} ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    VERBATIM)
  # Its own list comes before the library's, which is then not taken.
  add_executable(mha-stored-next main.c ${NEXT_C})
  target_link_libraries(mha-stored-next PRIVATE store)
  set_target_properties(mha-stored-next PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests/next OUTPUT_NAME mha-stored)
endif()

add_subdirectory(client)
