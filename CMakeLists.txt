cmake_minimum_required(VERSION 4.4)

# The library's header is the source of the version.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS store/client/mha4rdb.h)
file(STRINGS store/client/mha4rdb.h RELEASE REGEX "^#define MHA_VERSION_(MAJOR|MINOR|PATCH) ")
string(REGEX MATCHALL "[0-9]+" RELEASE "${RELEASE}")
list(JOIN RELEASE . RELEASE)
# Where cc is an older compiler, GCC 16 is installed beside it.
if(NOT CMAKE_C_COMPILER AND NOT DEFINED ENV{CC})
  find_program(CMAKE_C_COMPILER NAMES gcc-16 cc REQUIRED)
endif()
project(mha4rdb VERSION ${RELEASE} LANGUAGES C)

# Clang is for the fuzz targets.
if(NOT (CMAKE_C_COMPILER_ID STREQUAL GNU AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 16) AND
   NOT (CMAKE_C_COMPILER_ID STREQUAL Clang AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 22))
  message(FATAL_ERROR "mha4rdb needs GCC 16 or later, but ${CMAKE_C_COMPILER} is ${CMAKE_C_COMPILER_ID} ${CMAKE_C_COMPILER_VERSION}. "
    "On Debian, \"sudo contrib/setup --build\" installs it. Then delete ${CMAKE_BINARY_DIR}, which remembers the compiler.")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
option(MHA_WERROR "warnings are errors" OFF)
option(MHA_FUZZ "build the fuzz targets (clang)" OFF)
option(MHA_TESTS "build the tests" ON)

add_compile_options(-Wall -Wextra -Wconversion -Wshadow -Wno-sign-conversion -Wstrict-prototypes -Wmissing-prototypes)
add_compile_definitions(_GNU_SOURCE)
if(MHA_WERROR)
  add_compile_options(-Werror)
endif()
include_directories(${CMAKE_SOURCE_DIR})
add_link_options(LINKER:--as-needed) # a program does not use every library of its layers

# Hardening, also of dqlite and SQLite. The flags are named because -fhardened fortifies only at level 2 with Debian 12's glibc, and
# clang-tidy refuses it. Debug builds leave the checks to the sanitizers.
if(NOT CMAKE_BUILD_TYPE STREQUAL Debug)
  string(APPEND CMAKE_C_FLAGS " -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3 -fstack-protector-strong -fstack-clash-protection")
  if(CMAKE_C_COMPILER_ARCHITECTURE_ID STREQUAL x86_64)
    string(APPEND CMAKE_C_FLAGS " -fcf-protection=full")
  elseif(CMAKE_C_COMPILER_ARCHITECTURE_ID STREQUAL aarch64)
    string(APPEND CMAKE_C_FLAGS " -mbranch-protection=standard")
  endif()
  add_link_options(LINKER:-z,relro,-z,now,-z,noexecstack)
endif()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

# mha_require(PREFIX TITLE MODULE MINIMUM): like pkg_check_modules, with an error that names both versions.
macro(mha_require prefix title module minimum)
  pkg_check_modules(${prefix} REQUIRED IMPORTED_TARGET ${module})
  if(${prefix}_VERSION VERSION_LESS ${minimum})
    unset(${prefix}_FOUND CACHE) # look again after the library has been upgraded
    message(FATAL_ERROR "mha4rdb needs ${title} ${minimum} or later, but found ${${prefix}_VERSION}")
  endif()
endmacro()

mha_require(LIBSSL OpenSSL libssl 3.0)
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl)
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv>=1.34)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(PQ REQUIRED IMPORTED_TARGET libpq)
# libmariadb reaches MariaDB and MySQL; libmysqlclient is for who has to use it. Its name proves nothing (MariaDB's may carry it): the headers do.
set(MHA_MYSQL_CLIENT libmariadb CACHE STRING "client library of the mysql driver: libmariadb or mysqlclient")
pkg_check_modules(MYSQL_CLIENT REQUIRED IMPORTED_TARGET ${MHA_MYSQL_CLIENT})
include(CheckCSourceCompiles)
set(CMAKE_REQUIRED_INCLUDES ${MYSQL_CLIENT_INCLUDE_DIRS})
check_c_source_compiles("#include <mysql.h>\nconst char *v = MARIADB_PACKAGE_VERSION;\nint main(void) { return v[0]; }" MYSQL_CLIENT_IS_MARIADB)
unset(CMAKE_REQUIRED_INCLUDES)
if(MHA_TESTS)
  pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
endif()

enable_testing()

# mha_unit_test(NAME SOURCES... LIBS ...): one cmocka program, one CTest entry.
function(mha_unit_test name)
  cmake_parse_arguments(T "" "" "SOURCES;LIBS" ${ARGN})
  add_executable(${name} ${T_SOURCES})
  target_link_libraries(${name} PRIVATE ${T_LIBS} PkgConfig::CMOCKA)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES TIMEOUT 600)
endfunction()

# mha_layer([FOLDER] [SOURCES ...] [EXCLUDE ...] [LIBS ...]): a static library of the .c files in FOLDER (default: the current one)
# except main.c and EXCLUDE. It is named after its path (store/dq becomes store_dq) and links the layers that contrib/layers.txt allows it.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS contrib/layers.txt)
function(mha_layer)
  cmake_parse_arguments(L "" "" "SOURCES;EXCLUDE;LIBS" ${ARGN})
  get_filename_component(folder "./${L_UNPARSED_ARGUMENTS}" ABSOLUTE)
  file(RELATIVE_PATH layer ${CMAKE_SOURCE_DIR} ${folder})
  file(STRINGS ${CMAKE_SOURCE_DIR}/contrib/layers.txt row REGEX "^${layer}:")
  if(NOT row)
    message(FATAL_ERROR "${layer} has no row in contrib/layers.txt")
  endif()
  string(REPLACE "/" "_" row "${row}")
  string(REGEX MATCHALL "[^: ]+" uses "${row}")
  list(POP_FRONT uses name)
  get_filename_component(program ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  list(TRANSFORM uses PREPEND ${program}_)
  list(TRANSFORM uses REPLACE "^${program}__" "") # a layer of another program
  file(STRINGS ${CMAKE_SOURCE_DIR}/contrib/layers.txt shared REGEX "^${program}/[*]:")
  string(REPLACE "/" "_" shared "${shared}")
  string(REGEX MATCHALL "core_[a-z]+" shared "${shared}")

  file(GLOB sources RELATIVE ${folder} CONFIGURE_DEPENDS ${folder}/*.c)
  list(REMOVE_ITEM sources main.c ${L_EXCLUDE})
  list(TRANSFORM sources PREPEND ${folder}/)
  add_library(${name} STATIC ${sources} ${L_SOURCES})
  target_link_libraries(${name} PUBLIC ${uses} ${shared} base ${L_LIBS})
endfunction()

# mha_embed(OUT KIND PATTERN...): generate the C source OUT from the files that match, sorted by path. contrib/embed.cmake lists the kinds.
function(mha_embed out kind)
  file(GLOB files CONFIGURE_DEPENDS ${ARGN})
  add_custom_command(OUTPUT ${out} DEPENDS ${files} ${CMAKE_SOURCE_DIR}/contrib/embed.cmake VERBATIM
    COMMAND ${CMAKE_COMMAND} -D "FILES=${files}" -D KIND=${kind} -D OUT=${out} -P ${CMAKE_SOURCE_DIR}/contrib/embed.cmake)
endfunction()

# Each folder is one program with its own CMakeLists.txt; its unit tests live in tests/unit and are listed there.
foreach(part core store drivers vipd shell contrib/pgbouncer)
  add_subdirectory(${part})
endforeach()
if(MHA_TESTS)
  add_subdirectory(tests)
endif()
include(contrib/install.cmake)
