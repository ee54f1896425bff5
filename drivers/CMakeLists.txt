# Everything but main(), so that unit tests can link it.
file(GLOB SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/common/*.c ${CMAKE_CURRENT_SOURCE_DIR}/dbd/*.c
  ${CMAKE_CURRENT_SOURCE_DIR}/postgresql/*.c
  ${CMAKE_CURRENT_SOURCE_DIR}/mysql/*.c ${CMAKE_CURRENT_SOURCE_DIR}/opengauss/*.c)
list(REMOVE_ITEM SOURCES ${CMAKE_CURRENT_SOURCE_DIR}/dbd/main.c)
if(MYSQL_CLIENT_IS_MARIADB)
  list(REMOVE_ITEM SOURCES ${CMAKE_CURRENT_SOURCE_DIR}/mysql/call_mysql.c)
else()
  list(REMOVE_ITEM SOURCES ${CMAKE_CURRENT_SOURCE_DIR}/mysql/call_mariadb.c)
endif()
add_library(dbd STATIC ${SOURCES} fake/fake.c)
target_link_libraries(dbd PUBLIC base PkgConfig::PQ PkgConfig::MYSQL_CLIENT Threads::Threads)

add_executable(mha-dbd dbd/main.c)
target_link_libraries(mha-dbd PRIVATE dbd)
target_compile_definitions(mha-dbd PRIVATE MHA_VERSION="${PROJECT_VERSION}")

# A database server for tests that need none: see fake/fakedb.c.
add_executable(mha-fakedb fake/fakedb.c)
target_link_libraries(mha-fakedb PRIVATE base)
