pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl)
pkg_check_modules(EDIT REQUIRED IMPORTED_TARGET libedit)

# A library of everything but main(), so that the unit tests link what users run.
file(GLOB_RECURSE SOURCES CONFIGURE_DEPENDS *.c)
list(REMOVE_ITEM SOURCES ${CMAKE_CURRENT_SOURCE_DIR}/main.c)
add_library(shell_core STATIC ${SOURCES})
target_compile_definitions(shell_core PRIVATE MHA_VERSION="${PROJECT_VERSION}")
target_link_libraries(shell_core PUBLIC base tls PkgConfig::CURL PkgConfig::EDIT PkgConfig::JANSSON PkgConfig::PQ)

add_executable(mha-shell main.c)
target_link_libraries(mha-shell PRIVATE shell_core)
