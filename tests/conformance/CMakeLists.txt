# The contract of drivers, against the simulated server and every real one that is installed; against doubles of others a selection.
# They wait for servers most of the time: four run at once (pytest-xdist), and before everything else.
add_test(NAME conformance COMMAND /usr/bin/python3 -m pytest -q -rfEs -p no:cacheprovider -n 4 --durations=10 -m "not long" ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(conformance PROPERTIES TIMEOUT 1500 COST 1000 LABELS slow ENVIRONMENT "MHA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
