pkg_check_modules(MNL REQUIRED IMPORTED_TARGET libmnl)
pkg_check_modules(SECCOMP REQUIRED IMPORTED_TARGET libseccomp)

# Everything but main(), so that unit tests can link it.
add_library(vip STATIC allow.c announce.c check.c claims.c conflict.c cut.c daemon.c lease.c system/loop.c netlink.c nft.c system/nlsock.c owners.c packet.c peers.c protocol.c proxy.c rivals.c ruleset.c sandbox.c tickle.c uplink.c watch.c)
target_link_libraries(vip PUBLIC core_config core_ipc PkgConfig::MNL PkgConfig::SECCOMP)

add_executable(mha-vipd main.c)
target_link_libraries(mha-vipd PRIVATE vip)
