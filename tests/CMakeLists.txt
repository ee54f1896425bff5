# Unit tests by program; each folder's list is a file of its own.
foreach(part base control agent run store drivers vipd shell)
  include(unit/${part}.cmake)
endforeach()
add_subdirectory(sim)
# What runs core/control and core/agent: `contrib/check --coverage` builds and runs these only. sim/ and core/control label theirs.
file(GLOB_RECURSE DECISION_TESTS unit/core/control/test_*.c unit/core/agent/test_*.c unit/core/telemetry/test_verdict.c
     unit/core/api/routes/test_health.c)
list(TRANSFORM DECISION_TESTS REPLACE ".*/([^/]+)\\.c$" "\\1")
set_tests_properties(${DECISION_TESTS} PROPERTIES LABELS decisions)
add_custom_target(decision_tests DEPENDS ${DECISION_TESTS} sim_cluster fsm-document)
add_subdirectory(conformance)
add_subdirectory(bench)
add_subdirectory(fuzz)
add_subdirectory(disk)
add_subdirectory(dqlite)

# Variants of mha-stored. Their own objects come before the libraries', which the linker then leaves out.
# Without the lease: for the test that shows what the lease protects against.
add_executable(mha-stored-without-lease ${CMAKE_SOURCE_DIR}/store/main.c ${CMAKE_SOURCE_DIR}/store/admin/admin_lease.c)
target_link_libraries(mha-stored-without-lease PRIVATE store)
target_compile_definitions(mha-stored-without-lease PRIVATE MHA_WITHOUT_LEASE)
set_target_properties(mha-stored-without-lease PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests/broken OUTPUT_NAME mha-stored)

# With further migrations, as the next release would have: for the tests of upgrades.
mha_embed(migrations_next.c test_migrations ${CMAKE_SOURCE_DIR}/schema/mha/[0-9][0-9][0-9]_*.sql data/migrations/*.sql)
add_executable(mha-stored-next ${CMAKE_SOURCE_DIR}/store/main.c migrations_next.c)
target_link_libraries(mha-stored-next PRIVATE store)
set_target_properties(mha-stored-next PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests/next OUTPUT_NAME mha-stored)
