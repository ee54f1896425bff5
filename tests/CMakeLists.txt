# Unit tests by program; each folder's list is a file of its own.
foreach(part base control agent run store drivers vipd shell)
  include(unit/${part}.cmake)
endforeach()
add_subdirectory(sim)
# What runs core/control and core/agent: `contrib/check --coverage` builds and runs these only. sim/ and core/control label theirs.
set(DECISION_TESTS test_control test_control_sync test_control_upkeep test_control_prepare test_control_replication test_quorum_lease
    test_voters test_rolling test_agent test_agent_replica test_agent_watchdog test_agent_leave test_agent_boots test_control_marks)
set_tests_properties(${DECISION_TESTS} PROPERTIES LABELS decisions)
add_custom_target(decision_tests DEPENDS ${DECISION_TESTS} sim_cluster fsm-document)
add_subdirectory(conformance)
add_subdirectory(bench)
add_subdirectory(fuzz)
