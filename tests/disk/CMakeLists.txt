# The programs of the I/O fault sweep: the product's own objects, linked with the fault injector and with a small log.
add_library(disk_faults OBJECT io_fault.c io_calls.c small_log.c)
get_target_property(DQLITE_SOURCE raft_hook INCLUDE_DIRECTORIES)
list(REMOVE_ITEM DQLITE_SOURCE ${CMAKE_SOURCE_DIR})
target_include_directories(disk_faults SYSTEM PRIVATE ${DQLITE_SOURCE})
set_source_files_properties(small_log.c PROPERTIES COMPILE_DEFINITIONS "_FILE_OFFSET_BITS=64;RAFT_API=")
target_link_libraries(disk_faults PUBLIC sqlite PkgConfig::UV ${CMAKE_DL_LIBS})
target_link_options(disk_faults INTERFACE -Wl,--wrap=dqlite_node_create,--wrap=dqlite_node_set_snapshot_params_v2)

add_executable(sweep-stored ${CMAKE_SOURCE_DIR}/store/main.c)
target_link_libraries(sweep-stored PRIVATE disk_faults store)
add_executable(sweep-embedded application.c)
target_link_libraries(sweep-embedded PRIVATE disk_faults client)
set_target_properties(sweep-stored sweep-embedded PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
