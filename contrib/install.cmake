# What `cmake --install` puts where; packages are made of this. The programs stand in one folder: mhad looks for the others beside itself.
include(GNUInstallDirs)
install(TARGETS mhad mha-stored mha-dbd mha-vipd mha-shell RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

foreach(section 1 5 8)
  file(GLOB PAGES CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/docs/man/*.${section})
  install(FILES ${PAGES} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section})
endforeach()

# The unit names the program by its full path.
file(READ contrib/systemd/mhad.service UNIT)
string(REPLACE "/usr/bin/mhad" "${CMAKE_INSTALL_FULL_BINDIR}/mhad" UNIT "${UNIT}")
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/mhad.service CONTENT "${UNIT}" @ONLY)
set(MHA_UNIT_DIR lib/systemd/system CACHE STRING "folder of systemd units; below the prefix if relative")
install(FILES ${CMAKE_BINARY_DIR}/mhad.service DESTINATION ${MHA_UNIT_DIR})
install(FILES contrib/systemd/sysusers.conf DESTINATION lib/sysusers.d RENAME mha4rdb.conf)
install(FILES contrib/systemd/tmpfiles.conf DESTINATION lib/tmpfiles.d RENAME mha4rdb.conf)

install(FILES contrib/completion/mha-shell.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME mha-shell)
set(MHA_ZSH_DIR ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions CACHE STRING "folder of completions for zsh")
install(FILES contrib/completion/mha-shell.zsh DESTINATION ${MHA_ZSH_DIR} RENAME _mha-shell)
