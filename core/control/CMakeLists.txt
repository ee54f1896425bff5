# The decisions: pure code, no I/O. Whatever links it brings clock and messages along.
file(GLOB CONTROL_SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
list(FILTER CONTROL_SOURCES EXCLUDE REGEX "document\\.c$")
add_library(control STATIC ${CONTROL_SOURCES})
target_link_libraries(control PUBLIC core_control_model)

# Prints docs/fsm.md; a test compares it with the page that is checked in.
add_executable(fsm-document document.c)
target_link_libraries(fsm-document PRIVATE control)
add_test(NAME fsm_document_is_current
  COMMAND sh -c "$<TARGET_FILE:fsm-document> | diff - ${CMAKE_SOURCE_DIR}/docs/fsm.md")
set_tests_properties(fsm_document_is_current PROPERTIES LABELS decisions)
