mha_unit_test(test_role_parse SOURCES unit/store/frontend/text/test_role_parse.c LIBS store)
mha_unit_test(test_frontend_token SOURCES unit/store/frontend/text/test_frontend_token.c LIBS store)
mha_unit_test(test_frontend_messages SOURCES unit/store/frontend/pg/test_frontend_messages.c LIBS store)
mha_unit_test(test_frontend_types SOURCES unit/store/frontend/pg/test_frontend_types.c LIBS store)
mha_unit_test(test_frontend_types_time SOURCES unit/store/frontend/pg/test_frontend_types_time.c LIBS store)
mha_unit_test(test_frontend_infer SOURCES unit/store/frontend/statement/test_frontend_infer.c LIBS store)
mha_unit_test(test_frontend_statement_cache SOURCES unit/store/frontend/statement/test_frontend_statement_cache.c LIBS store)
mha_unit_test(test_frontend_shadow SOURCES unit/store/frontend/shadow/test_frontend_shadow.c LIBS store)
mha_unit_test(test_frontend_load SOURCES unit/store/frontend/shadow/test_frontend_load.c LIBS store)
mha_unit_test(test_schema_reload SOURCES unit/store/sqlite/test_schema_reload.c LIBS store)
mha_unit_test(test_frontend_dialect SOURCES unit/store/frontend/statement/test_frontend_dialect.c LIBS store)
mha_unit_test(test_frontend_catalog SOURCES unit/store/frontend/shadow/test_frontend_catalog.c LIBS store)
target_compile_definitions(test_frontend_catalog PRIVATE DATA="${CMAKE_CURRENT_SOURCE_DIR}/data/catalog")
mha_unit_test(test_store_guard SOURCES unit/store/frontend/text/test_store_guard.c LIBS store)
mha_unit_test(test_store_column SOURCES unit/store/shim/test_store_column.c LIBS store)
# Its own dq_* and interrupt_*, so that the order of what reaches dqlite can be seen, and its answers made.
foreach(name store_writer store_writer_log)
  mha_unit_test(test_${name} SOURCES unit/store/db/test_${name}.c unit/store/db/writer_fixture.c ${CMAKE_SOURCE_DIR}/store/db/writer.c ${CMAKE_SOURCE_DIR}/store/db/writer_tx.c
    ${CMAKE_SOURCE_DIR}/store/db/writer_unit.c ${CMAKE_SOURCE_DIR}/store/db/writer_join.c ${CMAKE_SOURCE_DIR}/store/db/writer_group.c
    ${CMAKE_SOURCE_DIR}/store/db/writer_merge.c ${CMAKE_SOURCE_DIR}/store/db/writer_log.c ${CMAKE_SOURCE_DIR}/store/dq/stats.c ${CMAKE_SOURCE_DIR}/store/dq/names.c
    ${CMAKE_SOURCE_DIR}/store/dq/kept_rows.c ${CMAKE_SOURCE_DIR}/store/dq/sqlite_value.c ${CMAKE_SOURCE_DIR}/store/shim/column.c
    LIBS base PkgConfig::UV sqlite Threads::Threads)
endforeach()
