# run_io: what moves bytes for the control process. mhad: the supervisor and the control process.
pkg_check_modules(LWS REQUIRED IMPORTED_TARGET libwebsockets)
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl)

set(RUN_IO link.c link_conn.c link_frame.c link_guest.c link_http.c link_listen.c link_peer.c link_request.c link_tls.c store_error.c store_session.c child_sock.c)
add_library(run_io STATIC ${RUN_IO})
target_link_libraries(run_io PUBLIC base tls PkgConfig::LWS PkgConfig::UV PkgConfig::JANSSON PkgConfig::PQ)

file(GLOB MHAD_SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c ${CMAKE_SOURCE_DIR}/core/api/*.c)
foreach(source ${RUN_IO})
  list(REMOVE_ITEM MHAD_SOURCES ${CMAKE_CURRENT_SOURCE_DIR}/${source})
endforeach()
# The status page is part of the program.
set(PAGE ${CMAKE_SOURCE_DIR}/core/api/ui)
mha_embed(page_files.c page ${PAGE}/*.html ${PAGE}/*.css ${PAGE}/*.js ${PAGE}/*.svg)
list(APPEND MHAD_SOURCES page_files.c)
add_executable(mhad ${MHAD_SOURCES})
target_compile_definitions(mhad PRIVATE MHA_VERSION="${PROJECT_VERSION}")
target_link_libraries(mhad PRIVATE control agent run_io tls PkgConfig::CURL cap)
