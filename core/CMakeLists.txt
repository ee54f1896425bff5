# mhad, the supervisor and the control process, and the libraries that all programs share. contrib/layers.txt lists the layers.
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET libssl>=3.0 libcrypto>=3.0)
pkg_check_modules(LWS REQUIRED IMPORTED_TARGET libwebsockets)
pkg_check_modules(SECCOMP REQUIRED IMPORTED_TARGET libseccomp)

file(GLOB BASE_SOURCES CONFIGURE_DEPENDS base/*.c)
add_library(base STATIC ${BASE_SOURCES})
target_link_libraries(base PUBLIC PkgConfig::JANSSON cap Threads::Threads)
mha_layer(config LIBS PkgConfig::CYAML yaml)
mha_layer(ipc)
mha_layer(sql)
mha_layer(http LIBS PkgConfig::CURL)
mha_layer(crypto LIBS PkgConfig::OPENSSL)
# They are part of libmha4rdb too, which shows nothing but its own calls.
set_target_properties(base core_config core_ipc core_sql core_crypto PROPERTIES POSITION_INDEPENDENT_CODE ON C_VISIBILITY_PRESET hidden)
if(MHA_TESTS) # accept the engine "fake"
  set_source_files_properties(config/config_check.c PROPERTIES COMPILE_DEFINITIONS MHA_TESTS)
endif()

add_subdirectory(control)
add_subdirectory(agent)
add_library(core_control ALIAS control)
add_library(core_agent ALIAS agent)

mha_layer(supervisor LIBS PkgConfig::SECCOMP)
mha_layer(setup)
mha_layer(link LIBS PkgConfig::LWS PkgConfig::UV)
mha_layer(node)
mha_layer(records LIBS PkgConfig::PQ)
mha_layer(host)
mha_layer(leader)
mha_layer(jobs)
mha_layer(telemetry LIBS m)
mha_layer(api/request)
mha_embed(page_files.c page api/ui/*.html api/ui/*.css api/ui/*.js api/ui/*.svg) # the status page is part of the program
mha_layer(api/routes SOURCES page_files.c)
mha_layer(api)
mha_layer(run)
target_compile_definitions(core_telemetry PUBLIC MHA_VERSION="${PROJECT_VERSION}")

add_executable(mhad run/main.c)
target_link_libraries(mhad PRIVATE core_run)
