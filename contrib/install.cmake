# What `cmake --install` puts where; packages are made of this. The programs stand in one folder: mhad looks for the others beside itself.
include(GNUInstallDirs)
install(TARGETS mhad mha-stored mha-dbd mha-vipd mha-shell mha-pgbouncer RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(PROGRAMS contrib/mha-qualify DESTINATION ${CMAKE_INSTALL_BINDIR})

foreach(section 1 5 8)
  file(GLOB PAGES CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/docs/man/*.${section})
  install(FILES ${PAGES} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section})
endforeach()

# The units name the programs by their full paths.
set(MHA_UNIT_DIR lib/systemd/system CACHE STRING "folder of systemd units; below the prefix if relative")
foreach(name mhad.service mha-pgbouncer@.service)
  file(READ contrib/systemd/${name} UNIT)
  string(REPLACE "/usr/bin/mha" "${CMAKE_INSTALL_FULL_BINDIR}/mha" UNIT "${UNIT}")
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/${name} CONTENT "${UNIT}" @ONLY)
  install(FILES ${CMAKE_BINARY_DIR}/${name} DESTINATION ${MHA_UNIT_DIR})
endforeach()
install(FILES contrib/systemd/sysusers.conf DESTINATION lib/sysusers.d RENAME mha4rdb.conf)
install(FILES contrib/systemd/tmpfiles.conf DESTINATION lib/tmpfiles.d RENAME mha4rdb.conf)

install(FILES contrib/completion/mha-shell.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME mha-shell)
set(MHA_ZSH_DIR ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions CACHE STRING "folder of completions for zsh")
install(FILES contrib/completion/mha-shell.zsh DESTINATION ${MHA_ZSH_DIR} RENAME _mha-shell)
