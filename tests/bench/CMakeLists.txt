# What contrib/bench drives: one load program for each protocol, and the store without our front end.
add_library(bench_load STATIC load.c)
target_link_libraries(bench_load PUBLIC base)

add_executable(pgload pgload.c)
target_link_libraries(pgload PRIVATE bench_load PkgConfig::PQ)

add_executable(instances instances.c)
target_link_libraries(instances PRIVATE core_config core_ipc)

add_executable(crowd crowd.c)
target_link_libraries(crowd PRIVATE base PkgConfig::PQ)

add_executable(watchload watchload.c)
target_link_libraries(watchload PRIVATE core_os PkgConfig::PQ)

add_executable(embedded embedded.c)
target_link_libraries(embedded PRIVATE mha4rdb base sqlite)

set_target_properties(pgload instances crowd watchload embedded PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
