add_library(base STATIC bin_dir.c boot_id.c clock.c config.c config_backup.c config_check.c config_fencing.c config_instance.c config_yaml.c dbd_msg.c err.c kernel.c last_error.c listen.c log.c log_form.c log_level.c log_repeat.c log_writer.c object.c open_files.c priority.c roster.c save.c secrecy.c secret.c seqsock.c spawn.c str.c token.c tool.c units.c uuid.c)
target_link_libraries(base PUBLIC PkgConfig::CYAML yaml PkgConfig::JANSSON cap Threads::Threads)
if(MHA_TESTS) # accept the engine "fake"
  set_source_files_properties(config_check.c PROPERTIES COMPILE_DEFINITIONS MHA_TESTS)
endif()

# Keys, certificates and the rules of encrypted connections; apart, because vipd and the drivers need no OpenSSL.
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET libssl>=3.0 libcrypto>=3.0)
add_library(tls STATIC pki.c pki_read.c scram.c tls.c tls_creds.c trust_files.c)
target_link_libraries(tls PUBLIC base PkgConfig::OPENSSL Threads::Threads)

# They are part of libmha4rdb too, which shows nothing but its own calls.
set_target_properties(base tls PROPERTIES POSITION_INDEPENDENT_CODE ON C_VISIBILITY_PRESET hidden)
