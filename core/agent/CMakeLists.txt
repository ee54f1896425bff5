file(GLOB AGENT_SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
add_library(agent STATIC ${AGENT_SOURCES})
target_link_libraries(agent PUBLIC control core_ipc)
