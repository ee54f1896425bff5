# The contract of drivers, against the simulated server and every real one that is installed; against doubles of others a selection.
# They wait for servers most of the time: three run at once, and before everything else.
set(CONTRACT ${CMAKE_CURRENT_SOURCE_DIR}/test_contract.py)
add_test(NAME conformance_contract COMMAND /usr/bin/python3 -m pytest -q -p no:cacheprovider -m "not long" ${CONTRACT})
add_test(NAME conformance_engines COMMAND /usr/bin/python3 -m pytest -q -p no:cacheprovider -m "not long" ${CMAKE_CURRENT_SOURCE_DIR} --ignore=${CONTRACT}
  --ignore=${CMAKE_CURRENT_SOURCE_DIR}/test_mysql.py --ignore=${CMAKE_CURRENT_SOURCE_DIR}/test_mysql_durability.py)
add_test(NAME conformance_mysql COMMAND /usr/bin/python3 -m pytest -q -p no:cacheprovider -m "not long"
  ${CMAKE_CURRENT_SOURCE_DIR}/test_mysql.py ${CMAKE_CURRENT_SOURCE_DIR}/test_mysql_durability.py)
set_tests_properties(conformance_contract conformance_engines conformance_mysql PROPERTIES TIMEOUT 1500 COST 1000 LABELS slow
  ENVIRONMENT "MHA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
add_test(NAME conformance_of_doubles COMMAND /usr/bin/python3 -m pytest -q -p no:cacheprovider -m long ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(conformance_of_doubles PROPERTIES TIMEOUT 7200 ENVIRONMENT "MHA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}" LABELS long RUN_SERIAL ON)
