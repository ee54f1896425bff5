# sqlite: a static library of the pinned SQLite with patches/, whose symbols are hidden (docs/adr/0077-sqlite-is-pinned-and-private.md).
mha_pinned_source(sqlite main.mk auto.def Makefile.linux-generic VERSION manifest* autosetup/jimsh0.c src/* ext/* tool/*)

# Those of Debian's options that affect SQL or stored data. Released stores were written with them.
set(FEATURES ALLOW_ROWID_IN_VIEW ENABLE_COLUMN_METADATA ENABLE_DBSTAT_VTAB ENABLE_FTS3 ENABLE_FTS3_PARENTHESIS ENABLE_FTS4 ENABLE_FTS5
  ENABLE_MATH_FUNCTIONS ENABLE_PREUPDATE_HOOK ENABLE_RTREE ENABLE_STMTVTAB ENABLE_UPDATE_DELETE_LIMIT LIKE_DOESNT_MATCH_BLOBS MAX_SCHEMA_RETRY=25
  MAX_VARIABLE_NUMBER=250000 SECURE_DELETE SOUNDEX USE_URI)
# Older nodes cannot read a schema that contains a call with more arguments.
list(APPEND FEATURES MAX_FUNCTION_ARG=127)
list(APPEND FEATURES OMIT_LOAD_EXTENSION OMIT_LOOKASIDE THREADSAFE=1)
list(TRANSFORM FEATURES PREPEND -DSQLITE_)
list(JOIN FEATURES " " FEATURES_TEXT)

# SQLite's makefile generates the parser and joins the sources into one file. Its tools run on the build host.
find_program(MAKE_PROGRAM NAMES gmake make REQUIRED)
if(CMAKE_CROSSCOMPILING)
  find_program(HOST_C_COMPILER NAMES cc gcc clang REQUIRED NO_CMAKE_FIND_ROOT_PATH)
else()
  set(HOST_C_COMPILER ${CMAKE_C_COMPILER})
endif()
set(JOINED ${CMAKE_CURRENT_BINARY_DIR}/joined)
file(MAKE_DIRECTORY ${JOINED})
add_custom_command(
  OUTPUT ${JOINED}/sqlite3.c
  BYPRODUCTS ${JOINED}/sqlite3.h
  COMMAND rm -rf work
  COMMAND mkdir work
  COMMAND env -u MAKEFLAGS ${MAKE_PROGRAM} -s -C work -f ../source/Makefile.linux-generic TOP=../source "B.cc=${HOST_C_COMPILER}" "OPTS=${FEATURES_TEXT}"
    sqlite3.c
  COMMAND ${CMAKE_COMMAND} -E copy_if_different work/sqlite3.h ${JOINED}
  COMMAND mv work/sqlite3.c ${JOINED}
  COMMAND rm -rf work
  DEPENDS ${SOURCE_FILES}
  VERBATIM)

set_directory_properties(PROPERTIES COMPILE_OPTIONS "" INCLUDE_DIRECTORIES "") # our warnings are for our code
add_library(sqlite STATIC ${JOINED}/sqlite3.c)
target_include_directories(sqlite SYSTEM INTERFACE ${JOINED})
target_link_libraries(sqlite PUBLIC Threads::Threads m)
target_compile_definitions(sqlite PRIVATE ${FEATURES} HAVE_FDATASYNC HAVE_GMTIME_R HAVE_ISNAN HAVE_LOCALTIME_R HAVE_STDINT_H HAVE_STRCHRNUL HAVE_USLEEP)
# No fused multiply-add: an index on an expression must have the same values on every architecture.
target_compile_options(sqlite PRIVATE -w -fno-strict-aliasing -fno-lto -ffp-contract=off -fno-sanitize=undefined)
set_target_properties(sqlite PROPERTIES POSITION_INDEPENDENT_CODE ON C_VISIBILITY_PRESET hidden EXPORT_COMPILE_COMMANDS OFF)
