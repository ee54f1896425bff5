# The simulator: virtual time, seeded, the real lease, agent and controller. Optimised in every preset, else a thousand hours take too long.
# Tests name their seeds, so that their result depends on the code alone. Those called *_fresh are long and take MHA_SIM_SEED, which
# `contrib/check sim` draws for each run.
set(SIM_DIR ${CMAKE_BINARY_DIR}/tests)
set(SIM_OPTION -O2)
if(CMAKE_C_FLAGS MATCHES coverage)
  set(SIM_OPTION -O0) # an optimised line has no count of its own
endif()

# sim_lease_program(NAME [DEFINE]): the lease's simulator, with one safety rule taken away by DEFINE.
function(sim_lease_program name)
  add_executable(${name} lease_sim.c engine.c ${CMAKE_SOURCE_DIR}/core/control/model/quorum_lease.c
                 ${CMAKE_SOURCE_DIR}/core/control/model/name_index.c)
  target_link_libraries(${name} PRIVATE core_config core_ipc)
  target_compile_options(${name} PRIVATE ${SIM_OPTION})
  target_compile_definitions(${name} PRIVATE ${ARGN})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${SIM_DIR})
endfunction()

# The cluster's simulator. Core is compiled again here, so that it is optimised and can be broken.
file(GLOB_RECURSE SIM_CORE CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/core/control/*.c ${CMAKE_SOURCE_DIR}/core/agent/*.c
     ${CMAKE_SOURCE_DIR}/core/jobs/runner/*.c ${CMAKE_SOURCE_DIR}/core/jobs/data/*.c)
list(FILTER SIM_CORE EXCLUDE REGEX "document\\.c$")
# The backup workers' decisions. backup/ models whatever these files call.
foreach(name access audit base dispatch expire restore ship snapshots contents/long_term contents/manifest contents/plan contents/retention
             contents/summary ../common/crossing)
  list(APPEND SIM_CORE ${CMAKE_SOURCE_DIR}/drivers/backup/${name}.c)
endforeach()
# The rows that the product stores.
foreach(name leader/state_rows records/policy_rows records/sql)
  list(APPEND SIM_CORE ${CMAKE_SOURCE_DIR}/core/${name}.c)
endforeach()
file(GLOB SIM_BACKUP CONFIGURE_DEPENDS backup/*.c)
set(SIM_SOURCES ${SIM_BACKUP} world.c engine.c net.c raft.c rows.c node.c host.c guard.c verbs.c server.c vip.c client_net.c reads.c redundancy.c faults.c members.c upkeep.c operator.c restore.c clone.c stalls.c gray.c pauses.c programs.c watchdog.c check.c lifecycle.c liveness.c lost_log.c truth.c unfit.c trials.c scripts.c fired.c ${SIM_CORE})
add_library(sim_objects STATIC ${SIM_SOURCES})
target_link_libraries(sim_objects PUBLIC core_config core_ipc)
target_compile_options(sim_objects PUBLIC ${SIM_OPTION})

# sim_program(NAME [DEFINE]): only the sources that mention DEFINE are compiled with it, and the linker takes the rest from sim_objects.
# If no source mentions it, it is in a header and all of them are compiled.
function(sim_program name)
  set(own)
  foreach(define ${ARGN})
    foreach(source ${SIM_SOURCES})
      file(STRINGS ${source} uses REGEX "^#.*${define}")
      if(uses)
        list(APPEND own ${source})
      endif()
    endforeach()
    if(NOT own)
      set(own ${SIM_SOURCES})
    endif()
  endforeach()
  add_executable(${name} sim.c ${own})
  target_link_libraries(${name} PRIVATE sim_objects)
  target_link_options(${name} PRIVATE -Wl,--wrap=rules_find,--wrap=clock_now_ms,--wrap=clock_wall_ms,--wrap=file_make_dirs,--wrap=fs_free_bytes,--wrap=log_line)
  target_compile_definitions(${name} PRIVATE ${ARGN})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${SIM_DIR})
endfunction()

sim_lease_program(sim_lease)
add_test(NAME sim_lease COMMAND sim_lease -s 1 -r 2000)
set_tests_properties(sim_lease PROPERTIES TIMEOUT 900)
add_test(NAME sim_general_lease_fresh COMMAND sim_lease -r 20000)
set_tests_properties(sim_general_lease_fresh PROPERTIES TIMEOUT 3600 LABELS long)

# The simulators must notice when a rule is missing: these tests pass when the invariant's own words come out.
# set_two: two voters change at once; set_wait: the next change does not wait; set_proof: it waits L and a poll since the commit, whoever
# knows of it; set_disk: a voter forgets the set when it restarts; old_set: a voter goes back to a lower number.
# every: a majority is taken for all.
foreach(rule exclusivity restart_wait count_late set_two set_wait set_proof set_disk old_set every)
  string(TOUPPER ${rule} define)
  sim_lease_program(sim_lease_broken_${rule} LEASE_BREAK_${define})
  add_test(NAME sim_lease_broken_${rule}_is_caught COMMAND sim_lease_broken_${rule} -b -s 1 -r 60000)
  set_tests_properties(sim_lease_broken_${rule}_is_caught PROPERTIES TIMEOUT 300
    PASS_REGULAR_EXPRESSION "INVARIANT > two valid holders")
endforeach()
set_tests_properties(sim_lease_broken_every_is_caught PROPERTIES PASS_REGULAR_EXPRESSION "INVARIANT > .* is free to grant")

sim_program(sim_cluster)
add_test(NAME sim_thirty_hours COMMAND sim_cluster --seed 20812000000 --hours 30 --jobs 2)
set_tests_properties(sim_thirty_hours PROPERTIES TIMEOUT 900 PROCESSORS 2 LABELS decisions)
add_test(NAME sim_disturbances COMMAND sim_cluster --stalls --seed 20812000000 --hours 20 --jobs 1)
set_tests_properties(sim_disturbances PROPERTIES TIMEOUT 900 LABELS decisions)
add_test(NAME sim_gray COMMAND sim_cluster --gray --seed 20812000000 --hours 20 --jobs 1)
set_tests_properties(sim_gray PROPERTIES TIMEOUT 900 LABELS decisions)
add_test(NAME sim_pauses COMMAND sim_cluster --pauses --seed 20812000000 --hours 10 --jobs 1)
set_tests_properties(sim_pauses PROPERTIES TIMEOUT 900 LABELS decisions)
add_test(NAME sim_backups COMMAND sim_cluster --backups --seed 20812000000 --hours 20 --jobs 1)
set_tests_properties(sim_backups PROPERTIES TIMEOUT 900)
if(NOT CMAKE_C_FLAGS MATCHES "fsanitize|coverage")
  add_test(NAME sim_two_hundred_hours COMMAND sim_cluster --seed 20812000000 --hours 200 --jobs 2 --every-rule)
  set_tests_properties(sim_two_hundred_hours PROPERTIES TIMEOUT 900 PROCESSORS 2 LABELS long)
  add_test(NAME sim_general_fresh COMMAND sim_cluster --hours 1000 --jobs 2)
  add_test(NAME sim_lifecycle_fresh COMMAND sim_cluster --lifecycle --hours 1000 --jobs 2)
  add_test(NAME sim_backups_fresh COMMAND sim_cluster --backups --hours 1000 --jobs 2)
  add_test(NAME sim_gray_fresh COMMAND sim_cluster --gray --hours 1000 --jobs 2)
  add_test(NAME sim_pauses_fresh COMMAND sim_cluster --pauses --hours 1000 --jobs 2)
  set_tests_properties(sim_general_fresh sim_lifecycle_fresh sim_backups_fresh sim_gray_fresh sim_pauses_fresh
    PROPERTIES TIMEOUT 3600 PROCESSORS 2 LABELS long)
endif()

# A report from a host's boot reaches the next leader late; a group is stopped, or restored, while it is created on a chosen copy.
# A promoted node is silent while all others refuse; a restarting primary's report is delayed; a watchdog device appears late.
# An upgraded primary reboots before its synchronous replicas have been copied. No node has space to restore a group that was created again.
# The primary's control process restarts while its mha-dbd is frozen. A late first lease arrives while the watchdog is being armed.
# A former primary, and a replica whose promotion has failed, ship logs after another server's commits.
# A heartbeat from before the loss of a binary log reaches the next leader late. A new leader finds a link flapping.
# Leaders change while a replica's disk fails. A relayed heartbeat arrives after those of the node's next run.
# All disks stall in the step in which an earlier stall is forgotten. A forced failover revives a branch that had been left.
# The control process restarts under the primaries of two groups while the mha-dbd of one is frozen. A pause waits for a failover.
# A node that was frozen takes the lead with a heartbeat from before the last promotion.
# A paused primary resumes just after another node has taken the lead. A stuttering primary is replaced at the second attempt.
# The lease expires while a stopped server starts for its promotion. A guard is down when its host yields.
# A host with a watchdog is paused just after its control process has started. Two listed ranges overlap.
# A guard is down when a host with a watchdog yields.
foreach(seed 20817002067 20818030968 20818131048 1798692176001593 1798701022004161 1798701022013029 20819012446 1798908883003716
             1798913869011245 1798923764106469 1798935357111803 1798933262236972 57886 20900077812 20910010798 1799098593005792
             1799125097000901 1799125203101604 1799125278005053 1799130080002592 1799135718000644 1799139258003463
             1799139267265289 1799139527072312 1799140032017753 1799140355003213 1799140371203393 1799176555101301)
  add_test(NAME sim_seed_${seed} COMMAND sim_cluster --one --seed ${seed})
endforeach()
add_test(NAME sim_scripts COMMAND sim_cluster --script all --seed 1)
set_tests_properties(sim_scripts PROPERTIES TIMEOUT 900 LABELS decisions)

# sim_caught(NAME HOW SCRIPT INVARIANT [SEED]): the simulator must notice when a safety measure is missing. HOW is a define that removes it from the
# product, or "model" if `--broken NAME` removes it from the models. SCRIPT is one of scripts.c, or "random", "gray" or "pauses" if such faults
# show it within a few dozen runs from any seed. SEED is for a defect that breaks several invariants: a run stops at the first.
function(sim_caught name how script invariant)
  if(how STREQUAL model)
    set(command sim_cluster --broken ${name})
  else()
    sim_program(sim_broken_${name} ${how})
    set(command sim_broken_${name})
  endif()
  if(script STREQUAL gray OR script STREQUAL pauses)
    list(APPEND command --${script})
  elseif(NOT script STREQUAL random)
    list(APPEND command --script ${script})
  endif()
  set(seed 100000)
  if(ARGN)
    set(seed ${ARGN})
  endif()
  add_test(NAME sim_broken_${name}_is_caught COMMAND ${command} --seed ${seed} --hours 400 --jobs 1)
  set_tests_properties(sim_broken_${name}_is_caught PROPERTIES TIMEOUT 900 PASS_REGULAR_EXPRESSION "INVARIANT > ${invariant}")
endfunction()

set(LOST ".* (without a write that was acknowledged|that a later primary lacks)")
sim_caught(exclusivity LEASE_BREAK_EXCLUSIVITY random "two ")
sim_caught(every LEASE_BREAK_EVERY member_dies_under_failsafe ".* without a controller and without the word of")
sim_caught(fence FENCE_BREAK_WAIT random ".* which must be off first, can still write")
sim_caught(watchdog WATCHDOG_BREAK_FOOD supervisor_hangs_as_the_lease_expires ".* can write beyond its lease")
sim_caught(ahead RANK_BREAK_AHEAD freshest_replica_is_ineligible ${LOST})
sim_caught(promise SYNC_BREAK_PROMISE durability_goes_off_and_on ${LOST})
# ask: a failover asks one replica too few; proof: a stronger claim is committed before it is true; lower: the server is told to wait
# for fewer before the weaker claim is committed.
sim_caught(plan_ask SYNC_BREAK_ASK freshest_replica_dies ${LOST})
sim_caught(plan_proof SYNC_BREAK_PROOF sync_count_is_raised ${LOST})
sim_caught(plan_lower SYNC_BREAK_LOWER sync_count_is_lowered ${LOST})
# The group forgets which of its replicas have been synchronous.
sim_caught(redundancy STANDBY_LOSS_BREAK_MEMORY random ".* that only its disk has")
# A part of the group's record has no row in the store.
sim_caught(row STATE_ROWS_BREAK_ROW random "the store forgets")
# Restored disks, clones and the faults that drivers report.
sim_caught(replica_mark MARKS_BREAK_REPLICA freshest_replica_is_restored ${LOST})
sim_caught(primary_mark MARKS_BREAK_PRIMARY blackout_with_a_late_replica ${LOST})
sim_caught(replica_ahead MARKS_BREAK_FLOOR blackout_with_a_late_replica ${LOST})
sim_caught(reboot REBOOT_BREAK_CHECK blackout_with_a_late_replica "(${LOST}|.* was rolled back and no replica)")
sim_caught(boots BOOTS_BREAK_ALL random "two ")
sim_caught(boots_shared BOOTS_BREAK_SHARING random "two ")
sim_caught(durable SYNC_BREAK_DURABLE random ${LOST})
sim_caught(incomplete RANK_BREAK_FAULT copies_are_incomplete ".* from an incomplete copy")
sim_caught(unlogged UNLOGGED_BREAK_RECORD log_is_lost_in_a_checkpoint ${LOST} 100003)
# Without the way back from a failed promotion the rules have dead ends; a replica that has not caught up is no way back.
sim_caught(handover HANDOVER_BREAK_ALL random "dead end" 200000)
sim_caught(caught_up HANDOVER_BREAK_POSITION freshest_replica_refuses ${LOST})
sim_caught(fitness FITNESS_BREAK_ALL random "the verdict counts on an unfit replica")
sim_caught(short HANDOVER_BREAK_SHORT promotion_ends_short "timed out waiting for .*primary == N1")
sim_caught(force HANDOVER_BREAK_FORCE force_finds_a_stopped_disk "timed out waiting for .*primary == N1")
sim_caught(history HISTORY_BREAK_ID replica_has_another_history "timed out waiting for .*primary == N3")
# Restores. revert: the old data is not put back; start: the copy runs while a replica may stream from it; source: a node promotes
# whatever it has.
sim_caught(revert TRIAL_BREAK_REVERT restore_is_cancelled_during_its_trial "timed out waiting for restore_is_redundant")
sim_caught(trial_start TRIAL_BREAK_START restore_beside_a_silent_replica ".* from a copy on trial")
sim_caught(source TRIAL_BREAK_SOURCE restored_data_vanishes ".* neither the old nor the requested data")
# Backups. findings: a batch stays in its chain although it was found unreadable; checked: a base that was only read counts as checked;
# proven: retention keeps the last base that was read instead.
sim_caught(findings MANIFEST_BREAK_FINDINGS logs_are_lost "g1 lists .* as restorable")
sim_caught(checked MANIFEST_BREAK_CHECKED disks_have_no_space_for_a_check "g1 lists .* as checked")
sim_caught(proven RETENTION_BREAK_PROVEN disks_have_no_space_for_a_check "the last proven backup of g1 is removed")
sim_caught(long_term RETENTION_BREAK_LONG_TERM weeks_and_months_pass "a weekly backup of g1 is removed")
sim_caught(space model disks_have_no_space_for_a_check "g1 lists backups as restorable, but no node")
sim_caught(stall STALL_BREAK_SHARED random ".* although all hosts stalled together")
# Disturbances. resume, recover: grants alone resume a primary; majority: silence always counts; reconnect: the synchronous set does
# not wait for its replicas; suspend: a primary is suspended under an armed watchdog.
sim_caught(resume SUSPEND_BREAK_DECISION suspended_primary_meets_a_restarted_voter "n1 resumes g1 after a successor has served")
sim_caught(recover SUSPEND_BREAK_DECISION cluster_is_recovered_during_a_suspension "n1 resumes g1 after a successor has served")
sim_caught(majority DISTURBANCE_BREAK_MAJORITY switch_is_away ".* although all hosts stalled together")
sim_caught(reconnect STALL_BREAK_REPLICA replicas_reconnect_late "n1 acknowledges an unreplicated commit")
sim_caught(suspend SUSPEND_BREAK_WATCHDOG switch_is_away_under_a_watchdog "n1 is reset by its watchdog")
# Faults that last. account: one good moment empties the account of unserved time; settling: a replica's old outage
# counts as shared trouble; relay: nothing goes around a broken link.
sim_caught(account ACCOUNT_BREAK_MEMORY gray "g. served only .* while a (node|disk)")
sim_caught(settling ACCOUNT_BREAK_SETTLING primary_stutters_after_its_replicas_were_away "a replica.s old outage")
# serving: the account fences a primary that serves; return: a switchover does not wait for a primary that drops out.
sim_caught(serving ACCOUNT_BREAK_SERVING serving_primary_drops_out ".* whose primary held its lease and served")
sim_caught(return ACCOUNT_BREAK_RETURN primary_drops_out_while_it_stops ".* whose primary held its lease and served")
# lease: an asynchronous primary is fenced as soon as it is unreachable.
sim_caught(lease ACCOUNT_BREAK_LEASE outage_is_shorter_than_the_lease "a failover began within the lease")
# hold: moves do not back off; episode: an outage that is observed twice counts twice; bound: the leader's disturbances excuse any silence.
sim_caught(hold BACKOFF_BREAK_HOLD stalls_follow_the_primary "a chronic symptom has moved the primary")
sim_caught(episode ACCOUNT_BREAK_EPISODE each_node_has_one_outage "n. stutters after a single outage")
sim_caught(bound STALL_BREAK_BOUND primary_dies_beside_a_flapping_voter "a flapping voter postpones the failover")
sim_caught(relay RELAY_BREAK_ALL gray "(.* served only .* while a link|dead end: .* waiting for n.)" 116632)
# A leader in maintenance stays.
sim_caught(maintenance PLACEMENT_BREAK_MAINTENANCE leader_avoids_a_node_in_maintenance "timed out waiting for .*leader != N1")
# Stopped clocks. yield: the agent ignores a successor; absence: only the primary's own clock tells that it was paused.
sim_caught(yield YIELD_BREAK_ALL pauses "(two valid holders|.* beside its successor)")
sim_caught(absence VIEW_BREAK_ABSENCE pauses ".* although it was only paused")
# Reads from replicas. evidence: the command alone opens a replica's port; promotion: it does not wait for that port to close; history: a
# former primary is read before its rewind; deadline: the read-only VIP outlasts the primary's lease; release: its grants go back before
# the address is gone; value: all its holders get the same lease value.
sim_caught(read_evidence READS_BREAK_EVIDENCE random ".* (is writable behind|is a deposed primary)")
sim_caught(read_promotion READS_BREAK_PROMOTION reader_with_a_hung_vipd_is_promoted ".* is writable behind")
sim_caught(read_history READS_BREAK_HISTORY random ".* is a deposed primary")
sim_caught(read_deadline READS_BREAK_DEADLINE primary_with_the_read_vip_is_replaced ".* is writable behind the read-only VIP")
sim_caught(read_release READS_BREAK_RELEASE read_vip_leaves_a_hung_vipd "two holders of the read-only VIP")
sim_caught(read_value READS_BREAK_VALUE read_vip_leaves_a_hung_vipd "two holders of the read-only VIP")

sim_caught(guard model random "(two writable primaries|.* beside its successor)")
sim_caught(deadline model suspended_primary_meets_a_restarted_voter "n1 runs as a primary of g1 beside its successor")
sim_caught(sentinel model random ".* beside its successor")
sim_caught(port model random "two (holders|writable)")
sim_caught(generation model random ".")
sim_caught(unsafe model freshest_replica_reports_late ".* without a write that was acknowledged")
sim_caught(sync model primary_dies_ahead_of_its_replicas ".* without a write that was acknowledged")
sim_caught(restart model random "(two writable primaries|.* beside its successor|.* without an order of an epoch|.* a second time)")
sim_caught(starting model voter_restarts_during_a_failover "(two |.* can write beyond its lease)")
sim_caught(two model voters_join_during_a_partition "two ")
sim_caught(settle model voters_join_during_a_partition "two ")
# The first release's status: served while no operation is in progress, and as many failures tolerated as by the store.
sim_caught(verdict model durability_goes_off_and_on "the verdict is still ok")
sim_caught(tolerance model random "only as many hosts have failed as the verdict tolerated" 100035)
sim_caught(timeline model new_primary_dies_unseen ".* begins timeline .* a second time")
# These search for a long time.
set_tests_properties(sim_lease_broken_set_disk_is_caught sim_lease_broken_old_set_is_caught sim_broken_fence_is_caught
                     sim_broken_boots_shared_is_caught PROPERTIES LABELS long)

# sim_known_fault(NAME INVARIANT ARGS...): a strict expected failure for an open defect. The test fails once that violation is gone.
function(sim_known_fault name invariant)
  add_test(NAME sim_known_fault_${name} COMMAND sim_cluster ${ARGN})
  set_tests_properties(sim_known_fault_${name} PROPERTIES TIMEOUT 900 PASS_REGULAR_EXPRESSION "INVARIANT > ${invariant}")
endfunction()

# docs/limits.md#false-rollback-alarms
sim_known_fault(crash_after_rewind "false alarm: the disk of n1" --script host_crashes_after_its_rewind --seed 1)

# sim_inherent_limit(NAME INVARIANT ARGS...): a run outside the product's assumptions has the consequence that the manual describes.
# A random seed can lose it through an unrelated change: then find another, or write a script.
function(sim_inherent_limit name invariant)
  add_test(NAME sim_inherent_limit_${name} COMMAND sim_cluster ${ARGN})
  set_tests_properties(sim_inherent_limit_${name} PROPERTIES TIMEOUT 900 PASS_REGULAR_EXPRESSION "INVARIANT > ${invariant}")
endfunction()

# docs/limits.md#paused-virtual-machines
sim_inherent_limit(paused_clock "two writable primaries" --script primary_is_paused_with_its_clock --seed 1)
sim_inherent_limit(slow_clock "two valid holders" --script primary_with_a_slow_clock_is_cut_off --seed 1)
# docs/limits.md#cloned-hosts
sim_inherent_limit(alternating_clone ${LOST} --script clone_confirms_the_last_commit --seed 1)
# docs/limits.md#restored-snapshots
# A replica that returns on a snapshot newer than its mark is trusted to have the commits that it confirmed.
sim_inherent_limit(recent_snapshot ${LOST} --recent-snapshots --script blackout_with_a_restored_replica --seed 1)
