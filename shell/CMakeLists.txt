pkg_check_modules(EDIT REQUIRED IMPORTED_TARGET libedit)
add_compile_definitions(MHA_VERSION="${PROJECT_VERSION}")

mha_layer(term LIBS yaml)
mha_layer(client LIBS PkgConfig::CURL PkgConfig::PQ)
mha_layer(commands)
mha_layer(dump LIBS sqlite)
mha_layer(LIBS PkgConfig::EDIT)
add_library(shell_core ALIAS shell)

add_executable(mha-shell main.c)
target_link_libraries(mha-shell PRIVATE shell)
