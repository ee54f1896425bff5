# Programs that feed hostile bytes to whatever reads bytes from outside. With MHA_FUZZ (preset "fuzz", clang) libFuzzer makes the
# bytes: build the target fuzz_targets, the programs stand in <build>/fuzz. Without it the same programs read files, and a test
# per program feeds it the seeds, so that what was found once stays found in every build.
if(MHA_FUZZ)
  add_custom_target(fuzz_targets)
endif()

# mha_fuzz(NAME [SOURCES ...] LIBS ...): fuzz_NAME.c with its seeds in seeds/NAME.
function(mha_fuzz name)
  cmake_parse_arguments(F "" "" "SOURCES;LIBS" ${ARGN})
  add_executable(fuzz_${name} fuzz_${name}.c fuzz.c ${F_SOURCES})
  target_link_libraries(fuzz_${name} PRIVATE ${F_LIBS})
  set_target_properties(fuzz_${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/fuzz)
  if(MHA_FUZZ)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzz_targets fuzz_${name})
  else()
    target_sources(fuzz_${name} PRIVATE feed.c)
    add_test(NAME fuzz_seeds_${name} COMMAND fuzz_${name} ${CMAKE_CURRENT_SOURCE_DIR}/seeds/${name})
    set_tests_properties(fuzz_seeds_${name} PROPERTIES TIMEOUT 120 LABELS fuzz)
  endif()
endfunction()

# Between nodes
mha_fuzz(peer_frame LIBS core_link)
mha_fuzz(link_frame LIBS core_link)
mha_fuzz(roster LIBS core_config)
mha_fuzz(token LIBS core_crypto)
mha_fuzz(pki LIBS core_crypto)
mha_fuzz(dq_codec LIBS store)
mha_fuzz(work_frame LIBS store)

# From clients
mha_fuzz(api LIBS core_api)
mha_fuzz(alert_rule LIBS core_telemetry)
mha_fuzz(scram LIBS core_crypto)
mha_fuzz(sql_message LIBS store)
mha_fuzz(sql_text LIBS store)
mha_fuzz(sql_types LIBS store)

# Between the programs of a host
mha_fuzz(vip_message LIBS vip)

# Files
mha_fuzz(config LIBS core_config)
mha_fuzz(vip_allow LIBS vip)
mha_fuzz(identity LIBS store)
mha_fuzz(pg_control LIBS dbd)
mha_fuzz(my_gtid LIBS dbd)

# Whole sessions; what stands behind the front end is replaced while linking.
mha_fuzz(sql_session SOURCES fuzz_sql_world.c LIBS store)
foreach(name reader_run reader_pause reader_cancel reader_abandon mirror_run mirror_pause mirror_abandon writer_is_wanted writer_submit writer_cancel
        writer_is_migrating reader_expedite reader_expect_schema writer_is_waiting writer_list_waiting tx_begin tx_execute tx_finish tx_cancel tx_abandon tx_effect tx_is_waiting
        writer_abandon writer_effect admin_show admin_call admin_lease_is_valid admin_lease_seen_since_leader admin_set_lease news_listen notify_last
        node_leader node_profile leases_is_request node_cluster_uuid clock_now_ms node_connect session_timer_start session_timer_stop)
  target_link_options(fuzz_sql_session PRIVATE -Wl,--wrap=${name})
endforeach()

# The guard of mha-dbd; nothing of it may reach a process or a file.
mha_fuzz(dbd_message LIBS dbd)
foreach(name clock_now_ns spawn_start kill syscall procs_signal procs_find_main guard_watch file_write log_line)
  target_link_options(fuzz_dbd_message PRIVATE -Wl,--wrap=${name})
endforeach()
