# dqlite's own test programs, linked with the patched dqlite and the pinned SQLite: `contrib/check dqlite`.
# They are built only for the target dqlite_tests, and run only with `ctest -C dqlite`.
set(SOURCE ${CMAKE_BINARY_DIR}/store/dqlite/source)
file(READ ${SOURCE}/Makefile.am MAKEFILE)
string(REPLACE "\\\n" "" MAKEFILE "${MAKEFILE}")

# Sets FILES to the files below test/ that Makefile.am lists for a program or a library.
function(find_test_sources name)
  string(MAKE_C_IDENTIFIER ${name} name)
  string(REGEX MATCHALL "\n${name}_SOURCES[^\n]*" lines "${MAKEFILE}")
  string(REGEX MATCHALL "test/[a-z0-9_/]+\\.c" files "${lines}")
  list(TRANSFORM files PREPEND ${SOURCE}/)
  set(FILES ${files} PARENT_SCOPE)
endfunction()

# Optimizing the tests takes longer than running them.
set_directory_properties(PROPERTIES COMPILE_OPTIONS "-w;-O0;-g1;-UNDEBUG" INCLUDE_DIRECTORIES ${SOURCE})
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
set(CMAKE_EXPORT_COMPILE_COMMANDS OFF)
set(CMAKE_C_STANDARD 11) # as for dqlite itself: munit uses ATOMIC_VAR_INIT, which C23 has removed

find_test_sources(libtest.la)
list(REMOVE_ITEM FILES ${SOURCE}/test/raft/lib/aio.c)
add_library(dqlite_test_support STATIC EXCLUDE_FROM_ALL ${FILES} ${SOURCE}/src/raft/fixture.c aio.c)
target_compile_definitions(dqlite_test_support PUBLIC $<TARGET_PROPERTY:dqlite_plain,COMPILE_DEFINITIONS> MUNIT_TEST_NAME_LEN=60)
target_link_libraries(dqlite_test_support PUBLIC dqlite_plain ${CMAKE_DL_LIBS})

# The tests use fixed ports, look up host names and fork, so each program gets its own namespaces.
set(ISOLATED unshare --map-root-user --net --pid --mount-proc --kill-child sh -c "ip link set lo up && \"$0\"")

add_custom_target(dqlite_tests)
string(REGEX MATCHALL "\ncheck_PROGRAMS[^\n]*" PROGRAMS "${MAKEFILE}")
string(REGEX MATCHALL "[a-z-]+-test" PROGRAMS "${PROGRAMS}")
foreach(PROGRAM IN LISTS PROGRAMS)
  find_test_sources(${PROGRAM})
  add_executable(dqlite-${PROGRAM} EXCLUDE_FROM_ALL ${FILES})
  target_link_libraries(dqlite-${PROGRAM} PRIVATE dqlite_test_support)
  add_dependencies(dqlite_tests dqlite-${PROGRAM})
  add_test(NAME dqlite-${PROGRAM} CONFIGURATIONS dqlite COMMAND ${ISOLATED} $<TARGET_FILE:dqlite-${PROGRAM}> WORKING_DIRECTORY ${SOURCE})
  set_tests_properties(dqlite-${PROGRAM} PROPERTIES TIMEOUT 1800)
endforeach()
