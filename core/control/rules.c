#include "core/control/rules.h"

/* First match wins, so the order within a state is the order of urgency. A row whose need and bar are 0 closes its state. One
 * row, one line. */
/* clang-format off */
const struct rule rules[] = {
    /* new: no primary was ever made; a paused one waits for its data to be restored */
    {101, STATE_NEW, F_HALT_DUE, 0, STATE_HALTING, DO_HALT, 1, "stopping the servers at the operator's request"},
    {105, STATE_NEW, F_DATA_MISSING, F_PAUSED, STATE_NEW, DO_STAY, 2,
     "{primary} lacks the database that the group had: restore its data directory, or create an empty one with `group unblock`"},
    {110, STATE_NEW, F_KNOWN | F_FRESH, F_PAUSED, STATE_CREATING, DO_CREATE, 0, "{primary} becomes the first primary"},
    {190, STATE_NEW, 0, 0, STATE_NEW, DO_STAY, 0, "waiting for a report from {primary}, the first primary"},

    /* creating: the first primary comes up */
    {208, STATE_CREATING, F_UP | F_LEASED | F_FOR_RESTORE, 0, STATE_STEADY, DO_FINISH, 0, "{primary} is up as the primary after the {change}"},
    {210, STATE_CREATING, F_UP | F_LEASED, 0, STATE_STEADY, DO_FINISH, 0, "{primary} is up as the first primary"},
    {212, STATE_CREATING, F_HALT_DUE, 0, STATE_HALTING, DO_HALT, 1, "stopping the servers at the operator's request"},
    {214, STATE_CREATING, F_FOR_RESTORE, F_FRESH, STATE_CREATING, DO_STAY, 2,
     "{primary} is unreachable, and may have accepted writes since the {change}: bring it back, or use `group restore{undo}`"},
    {218, STATE_CREATING, F_FAILED | F_FOR_RESTORE, 0, STATE_CREATING, DO_STAY, 2, "{primary} cannot start as the primary after the {change}: {error}"},
    {220, STATE_CREATING, F_FAILED, 0, STATE_CREATING, DO_STAY, 2, "{primary} cannot create the first primary: {error}"},
    {230, STATE_CREATING, F_LATE, 0, STATE_CREATING, DO_STAY, 2, "{primary} has not started within two minutes: see its log"},
    {280, STATE_CREATING, F_FOR_RESTORE, 0, STATE_CREATING, DO_STAY, 0, "{primary} is starting as the primary after the {change}"},
    {290, STATE_CREATING, 0, 0, STATE_CREATING, DO_STAY, 0, "{primary} is being created"},

    /* steady: one primary serves */
    {300, STATE_STEADY, F_PAUSE_ASKED, 0, STATE_STEADY, DO_PAUSE, 1, "paused by the operator: automatic failover and restart are disabled until the group is resumed"},
    {301, STATE_STEADY, F_RESUME_ASKED, 0, STATE_STEADY, DO_RESUME, 0, "resumed by the operator"},
    {368, STATE_STEADY, F_RESUMABLE, F_RESET | F_ROLLED_BACK, STATE_STEADY, DO_CONTINUE, 0,
     "{primary} holds the lease again and was not replaced -> resume its suspended server"},
    {367, STATE_STEADY, F_HALT_DUE, 0, STATE_HALTING, DO_HALT, 1, "stopping the servers at the operator's request"},
    {302, STATE_STEADY, F_PAUSED | F_SWITCHOVER_ASKED, 0, STATE_STEADY, DO_REFUSE, 0, "the group is paused: resume it first"},
    {303, STATE_STEADY, F_PAUSED | F_FAILOVER_ASKED, 0, STATE_STEADY, DO_REFUSE, 0, "the group is paused: resume it first"},
    {304, STATE_STEADY, F_PAUSED | F_UP | F_SYNC_MOVES, 0, STATE_STEADY, DO_SYNC_SET, 0, "synchronous replicas: {set}"},
    {309, STATE_STEADY, F_DOWN | F_EXPIRED, F_RESET | F_ROLLED_BACK | F_FAILOVER_ASKED, STATE_RESTARTING, DO_RESTART, 1,
     "the server on {primary} was stopped because its lease expired, and was not replaced -> restart it in place"},
    {369, STATE_STEADY, F_DOWN | F_RESTART_ASKED, F_RESET | F_ROLLED_BACK | F_FAILOVER_ASKED, STATE_RESTARTING, DO_RESTART, 0,
     "the server on {primary} was stopped by a rolling restart -> restart it in place"},
    {371, STATE_STEADY, F_PAUSED | F_UNLOGGED, 0, STATE_STEADY, DO_STAY, 2,
     "{primary} has lost its binary log and was stopped: resume the group to have it restarted"},
    {305, STATE_STEADY, F_PAUSED, 0, STATE_STEADY, DO_STAY, 1, "paused by the operator: automatic failover and restart are disabled until the group is resumed"},
    {372, STATE_STEADY, F_UNLOGGED, 0, STATE_FENCING, DO_FENCE, 2, "{primary} has lost its binary log and was stopped -> restart it in a new epoch"},
    {306, STATE_STEADY, F_RESET, 0, STATE_FENCING, DO_FENCE, 2, "the GTID history of {primary} was erased (RESET MASTER) -> restart it in a new epoch"},
    {307, STATE_STEADY, F_ROLLED_BACK | F_UP, 0, STATE_FENCING, DO_FENCE, 2,
     "the primary on {primary} lacks data that it had stored (host restored from a snapshot?) -> fail over"},
    {308, STATE_STEADY, F_ROLLED_BACK | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 2, "the disk of {primary} was rolled back -> fail over"},
    {310, STATE_STEADY, F_DOWN | F_RESTART_FIRST, 0, STATE_RESTARTING, DO_RESTART, 1,
     "the server on {primary} {stopped} and on_failure is restart -> restart it in place"},
    {313, STATE_STEADY, F_DOWN | F_KEEPS_DATA, F_FAILOVER_ASKED, STATE_RESTARTING, DO_RESTART, 1,
     "the server on {primary} was shut down cleanly and may have data that does not replicate -> restart it in place"},
    {311, STATE_STEADY, F_DOWN | F_RESTARTED | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 1,
     "the server on {primary} {stopped} and the restart limit is reached ({restarts}) -> fail over"},
    {312, STATE_STEADY, F_DOWN | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 1, "the server on {primary} {stopped} -> fail over"},
    {314, STATE_STEADY, F_DOWN, 0, STATE_RESTARTING, DO_RESTART, 2,
     "the server on {primary} {stopped} and there is no failover candidate ({why}) -> restart it in place"},
    {316, STATE_STEADY, F_SWITCHOVER_ASKED, F_FRESH, STATE_STEADY, DO_REFUSE, 0,
     "cannot switch over: the primary {primary} is unreachable; use `group failover` instead"},
    {318, STATE_STEADY, F_FAILOVER_ASKED | F_STARTABLE, F_FRESH, STATE_FENCING, DO_FENCE, 1,
     "forced failover requested by the operator; {primary} is unreachable -> start the stopped instances"},
    {319, STATE_STEADY, F_SETTLING, F_FRESH | F_FAILOVER_ASKED, STATE_STEADY, DO_STAY, 1,
     "the leader has just been paused or cut off: waiting for {primary} before failing over"},
    {325, STATE_STEADY, F_DELAYED, F_FRESH | F_FAILOVER_ASKED, STATE_STEADY, DO_STAY, 2,
     "{primary} is unreachable: waiting for failover_delay to pass; use `group failover` if its host is down"},
    {317, STATE_STEADY, F_MAY_HOLD_LEASE | F_CANDIDATE, F_FRESH | F_STREAMED | F_FAILOVER_ASKED, STATE_STEADY, DO_STAY, 1,
     "{primary} is unreachable and may have commits that its replicas lack: waiting for its lease to expire before failing over"},
    {320, STATE_STEADY, F_CANDIDATE, F_FRESH | F_STREAMED, STATE_FENCING, DO_FENCE, 2,
     "{primary} is unreachable and no replica is streaming from it -> fail over"},
    {321, STATE_STEADY, F_FAILOVER_ASKED | F_CANDIDATE, F_FRESH, STATE_FENCING, DO_FENCE, 1,
     "failover requested by the operator; {primary} is unreachable"},
    {322, STATE_STEADY, F_STREAMED, F_FRESH | F_FAILOVER_ASKED, STATE_STEADY, DO_STAY, 1, "{primary} is unreachable, but a replica is still streaming from its server: not failing over"},
    {323, STATE_STEADY, F_FAILOVER_ASKED, F_FRESH, STATE_STEADY, DO_REFUSE, 0, "no failover candidate: {why}"},
    {324, STATE_STEADY, 0, F_FRESH, STATE_STEADY, DO_STAY, 2, "{primary} is unreachable and no replica can take over: {why}"},
    {326, STATE_STEADY, F_FLAPPING | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 2, "{primary} keeps dropping out -> fail over"},
    {328, STATE_STEADY, F_ALL_STALLED | F_CANDIDATE, F_SWITCHOVER_ASKED | F_FAILOVER_ASKED, STATE_STEADY, DO_STAY, 2,
     "the server on {primary} is not responding, but the disks of its replicas have stalled too: not failing over"},
    {329, STATE_STEADY, F_STUCK | F_DELAYED, F_SWITCHOVER_ASKED | F_FAILOVER_ASKED, STATE_STEADY, DO_STAY, 2,
     "the server on {primary} is not responding: waiting for failover_delay to pass; use `group failover` to replace it now"},
    {327, STATE_STEADY, F_STUCK | F_STUTTERS | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 2, "the server on {primary} or its disk keeps stalling -> fail over"},
    {330, STATE_STEADY, F_STUCK | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 2, "the server on {primary} is not responding -> fail over"},
    {331, STATE_STEADY, F_STUCK | F_SWITCHOVER_ASKED, 0, STATE_STEADY, DO_REFUSE, 0,
     "cannot switch over: the server on {primary} is not responding; kill it to have it restarted, or use `group failover --force`"},
    {332, STATE_STEADY, F_STUCK, F_FAILOVER_ASKED, STATE_STEADY, DO_STAY, 2, "the server on {primary} is not responding and there is no failover candidate: {why}"},
    {334, STATE_STEADY, F_UNSERVED | F_CANDIDATE, F_DELAYED, STATE_FENCING, DO_FENCE, 2, "{primary} is running but cannot obtain the lease -> fail over"},
    {339, STATE_STEADY, F_SWITCHOVER_ASKED | F_TARGET_READY | F_UP | F_OBJECTION, 0, STATE_STEADY, DO_REFUSE, 0, "switchover refused: {objection}"},
    {340, STATE_STEADY, F_SWITCHOVER_ASKED | F_TARGET_READY | F_UP, 0, STATE_CHECKPOINT, DO_CHECKPOINT, 0,
     "switchover from {primary} to {target} requested by the operator"},
    {342, STATE_STEADY, F_SWITCHOVER_ASKED, 0, STATE_STEADY, DO_REFUSE, 0, "cannot switch over: {unfit}"},
    {343, STATE_STEADY, F_CAN_SWITCH | F_VIP_MOVABLE, F_FAILOVER_ASKED, STATE_CHECKPOINT, DO_CHECKPOINT_NOW, 2, "{vip} -> switchover to {target}"},
    {344, STATE_STEADY, F_FAILOVER_ASKED | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 1, "failover requested by the operator"},
    {345, STATE_STEADY, F_CAN_SWITCH | F_LEAVING, 0, STATE_CHECKPOINT, DO_CHECKPOINT, 0, "{primary} is shutting down -> switchover to {target}"},
    {346, STATE_STEADY, F_FAILOVER_ASKED, 0, STATE_STEADY, DO_REFUSE, 0, "no failover candidate: {why}"},
    {338, STATE_STEADY, F_PLANNED | F_UP | F_TARGET_READY | F_OBJECTION, 0, STATE_STEADY, DO_DROP_PLAN, 1, "scheduled switchover refused: {objection}"},
    {347, STATE_STEADY, F_PLANNED | F_UP | F_TARGET_READY, F_PLAN_LATE, STATE_CHECKPOINT, DO_CHECKPOINT, 0,
     "scheduled switchover from {primary} to {target}"},
    {348, STATE_STEADY, F_CAN_SWITCH | F_AWAY, F_OBJECTION, STATE_CHECKPOINT, DO_CHECKPOINT, 0, "{primary} is in maintenance -> switchover to {target}"},
    {349, STATE_STEADY, F_PLANNED | F_PLAN_LATE, 0, STATE_STEADY, DO_DROP_PLAN, 1, "the scheduled switchover was cancelled: {unfit}"},
    {350, STATE_STEADY, F_UP | F_SYNC_MOVES, 0, STATE_STEADY, DO_SYNC_SET, 0, "synchronous replicas: {set}"},
    {351, STATE_STEADY, F_AWAY | F_VAIN | F_UP | F_LEASED, 0, STATE_STEADY, DO_STAY, 1,
     "{primary} is in maintenance but remains the primary: a switchover failed and will be retried later"},
    {373, STATE_STEADY, F_CAN_SWITCH | F_DISK_FAILS | F_ROOM, 0, STATE_CHECKPOINT, DO_CHECKPOINT_NOW, 2, "a disk of {primary} takes no writes -> switchover to {target}"},
    {352, STATE_STEADY, F_CAN_SWITCH | F_FULL | F_ROOM, 0, STATE_CHECKPOINT, DO_CHECKPOINT_NOW, 2, "the data disk on {primary} is full -> switchover to {target}"},
    {375, STATE_STEADY, F_CAN_SWITCH | F_LEASED | F_MOVE_DUE, 0, STATE_CHECKPOINT, DO_CHECKPOINT, 2, "{primary} keeps stalling or dropping out -> switchover to {target}"},
    {366, STATE_STEADY, F_CAN_SWITCH | F_RELIEF, 0, STATE_CHECKPOINT, DO_CHECKPOINT, 1, "{primary} was unfit when it was promoted -> switchover to {target}"},
    {374, STATE_STEADY, F_DISK_FAILS | F_UP | F_LEASED, 0, STATE_STEADY, DO_STAY, 2, "a disk of {primary} takes no writes, and no replica with better disks can take over"},
    {353, STATE_STEADY, F_FULL | F_UP | F_LEASED, 0, STATE_STEADY, DO_STAY, 2,
     "the data disk on {primary} is full and no replica with free space can take over: free some space"},
    {354, STATE_STEADY, F_BLOCK | F_HELD | F_UP | F_LEASED, 0, STATE_STEADY, DO_STAY, 2,
     "commits are blocked until a synchronous replica returns (on_standby_loss is block): repair a replica, or accept commits that only one disk has with `on_standby_loss=degrade`"},
    {377, STATE_STEADY, F_AWAY | F_UP | F_LEASED | F_OBJECTION, 0, STATE_STEADY, DO_STAY, 1, "no switchover for maintenance: {objection}"},
    {355, STATE_STEADY, F_AWAY | F_UP | F_LEASED, 0, STATE_STEADY, DO_STAY, 1,
     "{primary} is in maintenance but remains the primary, because no replica can take over: {unfit}"},
    {356, STATE_STEADY, F_NOT_DURABLE | F_UP | F_LEASED | F_UNPROTECTED, 0, STATE_STEADY, DO_STAY, 2, "degraded to asynchronous: {fault}"},
    {357, STATE_STEADY, F_VIP_OUT | F_UP | F_LEASED, 0, STATE_STEADY, DO_STAY, 2, "{vip}; no switchover: {vip_stay}"},
    {358, STATE_STEADY, F_BLOCK | F_UP | F_LEASED | F_UNPROTECTED, 0, STATE_STEADY, DO_STAY, 1,
     "no replica is confirmed synchronous yet: automatic failover is not possible"},
    {359, STATE_STEADY, F_WAITS | F_UP | F_LEASED | F_UNPROTECTED, 0, STATE_STEADY, DO_STAY, 0,
     "commits wait for replicas that are not confirmed synchronous yet: automatic failover is not possible"},
    {360, STATE_STEADY, F_UP | F_LEASED | F_UNPROTECTED, 0, STATE_STEADY, DO_STAY, 1,
     "degraded to asynchronous: no replica is confirmed synchronous"},
    {385, STATE_STEADY, F_FOLLOWS | F_UP | F_LEASED, 0, STATE_STEADY, DO_STAY, 1,
     "{primary} keeps stalling or dropping out as the previous primary did, and is not moved again: check the load, or use `group switchover`"},
    {376, STATE_STEADY, F_AILING | F_UP | F_LEASED, 0, STATE_STEADY, DO_STAY, 1,
     "{primary} keeps stalling or dropping out, and remains the primary until a switchover succeeds: repair its host, or use `group switchover`"},
    {RULE_HEALTHY, STATE_STEADY, F_UP | F_LEASED, 0, STATE_STEADY, DO_STAY, 0, ""},
    {378, STATE_STEADY, F_SUSPENDED, 0, STATE_STEADY, DO_STAY, 1, "the server on {primary} is suspended because its lease expired"},
    {380, STATE_STEADY, F_UP, 0, STATE_STEADY, DO_STAY, 1, "{primary} does not hold the lease yet: clients cannot reach it"},
    {390, STATE_STEADY, 0, 0, STATE_STEADY, DO_STAY, 1, "{primary} is not running as the primary of this epoch"},

    /* restarting: same primary, same epoch */
    {410, STATE_RESTARTING, F_UP | F_LEASED, 0, STATE_STEADY, DO_FINISH, 0, "{primary} is serving again{took}"},
    {401, STATE_RESTARTING, F_RESUME_ASKED, 0, STATE_RESTARTING, DO_RESUME, 0, "resumed by the operator"},
    {405, STATE_RESTARTING, F_HALT_DUE, 0, STATE_HALTING, DO_HALT, 1, "stopping the servers at the operator's request"},
    {408, STATE_RESTARTING, F_UNLOGGED, 0, STATE_FENCING, DO_FENCE, 2, "{primary} has lost its binary log and was stopped -> restart it in a new epoch"},
    {411, STATE_RESTARTING, F_RESET, 0, STATE_FENCING, DO_FENCE, 2, "the GTID history of {primary} was erased (RESET MASTER) -> restart it in a new epoch"},
    {412, STATE_RESTARTING, F_ROLLED_BACK | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 2, "the disk of {primary} was rolled back -> fail over"},
    {414, STATE_RESTARTING, F_ROLLED_BACK | F_FORCED, 0, STATE_FENCING, DO_FENCE, 2, "the disk of {primary} was rolled back -> forced failover"},
    {415, STATE_RESTARTING, F_ROLLED_BACK, F_LATE, STATE_RESTARTING, DO_STAY, 1,
     "the disk of {primary} was rolled back: waiting for the replicas to start and report their positions"},
    {416, STATE_RESTARTING, F_ROLLED_BACK, 0, STATE_RESTARTING, DO_STAY, 2,
     "the disk of {primary} was rolled back and no replica is known to have the missing commits: bring back a host that has them, or accept the loss with `group failover --force` ({why})"},
    {419, STATE_RESTARTING, F_SETTLING, F_FRESH | F_FORCED, STATE_RESTARTING, DO_STAY, 1,
     "the leader has just been paused or cut off: waiting for {primary} before failing over"},
    {418, STATE_RESTARTING, F_EXPECTED | F_CANDIDATE, F_FORCED, STATE_RESTARTING, DO_STAY, 2,
     "{primary} is unreachable and may have commits that its replicas lack: waiting for it before failing over"},
    {420, STATE_RESTARTING, F_CANDIDATE, F_FRESH, STATE_FENCING, DO_FENCE, 2, "{primary} became unreachable during its restart -> fail over"},
    {430, STATE_RESTARTING, F_FAILED | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 2, "{primary} cannot be restarted ({error}) -> fail over"},
    {440, STATE_RESTARTING, F_LATE | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 2, "{primary} did not restart in time -> fail over"},
    {450, STATE_RESTARTING, F_FAILED, 0, STATE_RESTARTING, DO_STAY, 2, "{primary} cannot be restarted ({error}) and there is no failover candidate: {why}"},
    {460, STATE_RESTARTING, 0, F_FRESH, STATE_RESTARTING, DO_STAY, 2, "{primary} is unreachable and no replica can take over: {why}"},
    {470, STATE_RESTARTING, F_COMPARING, 0, STATE_RESTARTING, DO_STAY, 0,
     "{primary} has rebooted: waiting for the positions of {compared} before it is restarted"},
    {490, STATE_RESTARTING, 0, 0, STATE_RESTARTING, DO_STAY, 0, "{primary} is being restarted"},

    /* fencing: the old primary is stopped or loses its lease; replicas detach and report what they have */
    {501, STATE_FENCING, F_HALT_DUE, 0, STATE_HALTING, DO_HALT, 1, "stopping the servers at the operator's request"},
    {503, STATE_FENCING, F_UNCONFIRMED | F_FENCE_FAILED | F_CANDIDATE, F_FORCED, STATE_FENCING, DO_STAY, 2,
     "the fence command could not confirm that {primary} is off ({fence}) and will be retried; if you know that it is off, use `group failover --force`"},
    {505, STATE_FENCING, F_UNCONFIRMED | F_CANDIDATE, F_FORCED, STATE_FENCING, DO_STAY, 1,
     "waiting for the fence command to confirm that {primary} is off"},
    {502, STATE_FENCING, F_UNLOGGED | F_FENCED, F_CANDIDATE, STATE_PROMOTING, DO_PROMOTE_SAME, 2,
     "{primary} remains the primary and begins a new binary log; its replicas will be reinitialized"},
    {504, STATE_FENCING, F_ONLY_COPY, F_FORCED, STATE_FENCING, DO_STAY, 2,
     "{primary} may have the only copy of commits that it made without its binary log: repair its disk or bring its host back, or accept the loss with `group failover --force`"},
    {506, STATE_FENCING, F_RESET | F_FENCED, F_UNLOGGED, STATE_PROMOTING, DO_PROMOTE_SAME, 2,
     "{primary} has every commit and remains the primary; its replicas will be reinitialized"},
    {507, STATE_FENCING, F_RESET, F_FORCED, STATE_FENCING, DO_STAY, 1, "waiting for the server on {primary} to stop"},
    {508, STATE_FENCING, F_PRIMARY_BEST | F_FENCED | F_FORCED, 0, STATE_PROMOTING, DO_PROMOTE_SAME, 2,
     "{primary} -> primary on its rolled-back disk, forced by the operator: commits made after the snapshot are lost"},
    {510, STATE_FENCING, F_SYNC | F_SAFE | F_CANDIDATE, F_AHEAD | F_FORCED, STATE_PROMOTING, DO_PROMOTE_BEST, 1,
     "{best} has every acknowledged commit -> new primary"},
    {520, STATE_FENCING, F_COLLECTED | F_CANDIDATE, F_SYNC, STATE_PROMOTING, DO_PROMOTE_BEST, 1,
     "{best} is the most advanced replica -> new primary"},
    {530, STATE_FENCING, F_COLLECTED | F_CANDIDATE | F_FORCED, 0, STATE_PROMOTING, DO_PROMOTE_BEST, 2,
     "{best} -> new primary, forced by the operator; data at risk: {risk}"},
    {532, STATE_FENCING, F_ROLLED_BACK, F_FORCED | F_LATE, STATE_FENCING, DO_STAY, 1,
     "the disk of {primary} was rolled back: waiting for the replicas to start and report their positions"},
    {533, STATE_FENCING, F_ROLLED_BACK | F_SYNC | F_MISSING | F_CANDIDATE, F_FORCED, STATE_FENCING, DO_STAY, 2,
     "the disk of {primary} was rolled back, and {best} may lack commits that only {waiting} received: bring that data back, or accept the loss with `group failover --force`"},
    {534, STATE_FENCING, F_ROLLED_BACK, F_CANDIDATE, STATE_FENCING, DO_STAY, 2,
     "the disk of {primary} was rolled back and no replica is known to have the missing commits: bring back a host that has them, or accept the loss with `group failover --force` ({why})"},
    {535, STATE_FENCING, F_SYNC | F_FENCED | F_MISSING, F_FORCED | F_ROLLED_BACK, STATE_RESTARTING, DO_RESTART, 2,
     "{waiting} may have commits that the other replicas lack and cannot confirm it -> {primary} is restarted in place"},
    {537, STATE_FENCING, F_SYNC | F_FENCED | F_SAFE | F_AHEAD, F_FORCED | F_ROLLED_BACK, STATE_RESTARTING, DO_RESTART, 2,
     "{ahead} cannot be promoted but may have commits that {best} lacks -> {primary} is restarted in place"},
    {540, STATE_FENCING, F_FENCED | F_LATE, F_FORCED | F_ROLLED_BACK, STATE_RESTARTING, DO_RESTART, 2,
     "the failover timed out ({why}) -> {primary} is restarted in place"},
    {550, STATE_FENCING, F_FENCED, F_CANDIDATE, STATE_RESTARTING, DO_RESTART, 2, "no failover candidate ({why}) -> {primary} is restarted in place"},
    {560, STATE_FENCING, F_CANDIDATE | F_SYNC, F_SAFE | F_FORCED, STATE_FENCING, DO_STAY, 1,
     "waiting for {waiting}, which may have commits that the other replicas lack"},
    {565, STATE_FENCING, F_CANDIDATE | F_SYNC | F_AHEAD, F_FORCED, STATE_FENCING, DO_STAY, 2,
     "{ahead} may have commits that {best} lacks but cannot be promoted: make it eligible, or use `group failover --force`"},
    {570, STATE_FENCING, F_CANDIDATE, F_COLLECTED, STATE_FENCING, DO_STAY, 0, "waiting for the replicas to report their positions"},
    {580, STATE_FENCING, F_FORCED, F_CANDIDATE | F_STARTABLE | F_FRESH, STATE_FENCING, DO_REFUSE, 0, "no failover candidate: {why}"},
    {590, STATE_FENCING, 0, 0, STATE_FENCING, DO_STAY, 2, "no failover candidate: {why}"},

    /* promoting: the epoch names the new primary */
    {602, STATE_PROMOTING, F_UNLOGGED, 0, STATE_FENCING, DO_FENCE, 2, "{primary} has lost its binary log and was stopped -> restart it in a new epoch"},
    {604, STATE_PROMOTING, F_ROLLED_BACK, 0, STATE_FENCING, DO_FENCE, 2, "the disk of {primary} was rolled back -> fail over again"},
    {608, STATE_PROMOTING, F_MISSED | F_UP | F_LEASED, 0, STATE_STEADY, DO_FINISH, 1, "{primary} serves as the primary after a failed {operation}: {setback}"},
    {610, STATE_PROMOTING, F_UP | F_LEASED, 0, STATE_STEADY, DO_FINISH, 0, "{primary} is the primary{took}"},
    {612, STATE_PROMOTING, F_HALT_DUE, 0, STATE_HALTING, DO_HALT, 1, "stopping the servers at the operator's request"},
    {614, STATE_PROMOTING, F_RETURNED, 0, STATE_FENCING, DO_FENCE, 1, "the switchover returns to {origin}: {setback}"},
    {616, STATE_PROMOTING, F_RETURNING, 0, STATE_PROMOTING, DO_STAY, 1, "starting {origin}, the previous primary: {setback}"},
    {620, STATE_PROMOTING, F_CANDIDATE, F_FRESH | F_SETTLING, STATE_FENCING, DO_FENCE, 2, "{primary} became unreachable during its promotion -> fail over again"},
    {630, STATE_PROMOTING, F_FAILED | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 2, "{primary} cannot be promoted ({error}) -> fail over again"},
    {640, STATE_PROMOTING, F_LATE | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 2, "{primary} was not promoted in time -> fail over again"},
    {645, STATE_PROMOTING, F_ONLY_COPY, F_UP, STATE_PROMOTING, DO_STAY, 2,
     "{primary} may have the only copy of commits that it made without its binary log: repair its disk or bring its host back, or accept the loss with `group failover --force`"},
    {650, STATE_PROMOTING, F_FAILED, 0, STATE_PROMOTING, DO_STAY, 2, "{primary} cannot be promoted ({error}) and there is no other candidate: {why}"},
    {660, STATE_PROMOTING, 0, F_LEASED, STATE_PROMOTING, DO_STAY, 0, "{primary} is chosen and is waiting for the lease"},
    {690, STATE_PROMOTING, 0, 0, STATE_PROMOTING, DO_STAY, 0, "{primary} is being promoted"},

    /* checkpoint: a switchover writes out what it can while clients still work */
    {700, STATE_CHECKPOINT, F_UNLOGGED, 0, STATE_STEADY, DO_ABANDON, 2, "switchover abandoned: {primary} has lost its binary log"},
    {701, STATE_CHECKPOINT, F_SUSPENDED, 0, STATE_STEADY, DO_ABANDON, 1, "switchover abandoned: the lease of {primary} expired"},
    {703, STATE_CHECKPOINT, F_AILING | F_STUCK | F_CANDIDATE, F_DELAYED | F_ALL_STALLED, STATE_STEADY, DO_ABANDON, 1,
     "switchover abandoned: the server on {primary} is not responding"},
    {704, STATE_CHECKPOINT, F_FLAPPING | F_CANDIDATE, 0, STATE_STEADY, DO_ABANDON, 1, "switchover abandoned: {primary} keeps dropping out"},
    {706, STATE_CHECKPOINT, F_CHECKPOINTED | F_OBJECTION, 0, STATE_STEADY, DO_ABANDON, 1, "switchover refused after its checkpoint: {objection}"},
    {702, STATE_CHECKPOINT, F_UP | F_TARGET_READY | F_TARGET_BUSY, F_LATE, STATE_CHECKPOINT, DO_STAY, 0, "waiting for {target} and the synchronous replicas to catch up before writes stop"},
    {705, STATE_CHECKPOINT, F_CHECKPOINTED | F_TARGET_READY | F_UNPREPARED, F_TARGET_BUSY, STATE_STOPPING, DO_STOP_OLD, 1,
     "{unprepared} did not acknowledge the switchover in time -> {primary} stops writes for {target}"},
    {710, STATE_CHECKPOINT, F_CHECKPOINTED | F_TARGET_READY, F_AWAITED | F_TARGET_BUSY, STATE_STOPPING, DO_STOP_OLD, 0, "{primary} stops writes for {target}"},
    {720, STATE_CHECKPOINT, F_DOWN | F_CANDIDATE, 0, STATE_FENCING, DO_FENCE, 1, "the server on {primary} {stopped} during the switchover -> fail over"},
    {721, STATE_CHECKPOINT, F_FULL | F_STUCK | F_CANDIDATE, F_ALL_STALLED, STATE_FENCING, DO_FENCE, 2, "the data disk on {primary} is full and its server is not responding -> fail over"},
    {722, STATE_CHECKPOINT, F_DOWN, 0, STATE_RESTARTING, DO_RESTART, 2, "the server on {primary} {stopped} and there is no failover candidate -> restart it in place"},
    {730, STATE_CHECKPOINT, F_CANDIDATE, F_FRESH | F_STREAMED | F_SETTLING | F_DELAYED | F_MAY_HOLD_LEASE, STATE_FENCING, DO_FENCE, 2,
     "{primary} became unreachable during the switchover -> fail over"},
    {740, STATE_CHECKPOINT, 0, F_TARGET_READY, STATE_STEADY, DO_ABANDON, 1, "switchover abandoned: {unfit}"},
    {750, STATE_CHECKPOINT, F_LATE, 0, STATE_STEADY, DO_ABANDON, 1, "switchover abandoned: the checkpoint stalled for a minute, or {target} does not keep up with the writes"},
    {780, STATE_CHECKPOINT, F_CHECKPOINTED | F_AWAITED, 0, STATE_CHECKPOINT, DO_STAY, 0, "waiting for {unprepared} to acknowledge the switchover"},
    {790, STATE_CHECKPOINT, 0, 0, STATE_CHECKPOINT, DO_STAY, 0, "checkpoint on {primary} before the switchover"},

    /* stopping: no writes; the target receives the rest */
    {805, STATE_STOPPING, F_UNLOGGED, 0, STATE_RESTARTING, DO_ABANDON, 2, "switchover abandoned: {primary} has lost its binary log"},
    {810, STATE_STOPPING, F_STOPPED_CLEAN | F_FENCED | F_TARGET_HAS_ALL, 0, STATE_PROMOTING, DO_PROMOTE_TARGET, 0,
     "{target} has caught up -> new primary"},
    {815, STATE_STOPPING, F_EXPECTED | F_CANDIDATE, F_TARGET_HAS_ALL | F_LATE, STATE_STOPPING, DO_STAY, 2,
     "{primary} is unreachable and may have commits that its replicas lack: waiting for it before failing over"},
    {831, STATE_STOPPING, F_EXPECTED | F_CANDIDATE, F_TARGET_HAS_ALL, STATE_RESTARTING, DO_ABANDON, 1,
     "switchover abandoned: {target} did not catch up in time -> {primary} remains the primary"},
    {820, STATE_STOPPING, F_CANDIDATE, F_FRESH | F_SETTLING, STATE_FENCING, DO_FENCE, 2, "{primary} became unreachable during the switchover -> fail over"},
    {822, STATE_STOPPING, F_FULL | F_FENCED | F_STREAM_ENDED | F_CANDIDATE, F_STOPPED_CLEAN | F_SETTLING | F_LOSSY, STATE_FENCING, DO_FENCE, 2,
     "the data disk on {primary} is full and its server could not stop cleanly -> fail over"},
    {823, STATE_STOPPING, F_DISK_FAILS | F_FENCED | F_STREAM_ENDED | F_CANDIDATE, F_STOPPED_CLEAN | F_SETTLING, STATE_FENCING, DO_FENCE, 2,
     "the data disk on {primary} is full and its server could not stop cleanly -> fail over"},
    {825, STATE_STOPPING, F_TARGET_LOST, 0, STATE_RESTARTING, DO_ABANDON, 1, "switchover abandoned: {unfit} -> {primary} remains the primary"},
    {826, STATE_STOPPING, F_SETTLING | F_FENCED | F_STREAM_ENDED, 0, STATE_RESTARTING, DO_ABANDON, 1,
     "switchover abandoned: the nodes were cut off or paused before {target} had caught up -> {primary} remains the primary"},
    {827, STATE_STOPPING, F_AILING | F_LATE | F_CANDIDATE, F_LOSSY | F_SETTLING, STATE_FENCING, DO_FENCE, 2,
     "{primary} keeps stalling or dropping out, and the switchover has timed out -> fail over"},
    {828, STATE_STOPPING, F_LATE, F_STOPPED_CLEAN, STATE_RESTARTING, DO_ABANDON, 1,
     "switchover abandoned: the server on {primary} did not stop cleanly in time -> {primary} remains the primary"},
    {830, STATE_STOPPING, F_LATE, 0, STATE_RESTARTING, DO_ABANDON, 1, "switchover abandoned: {target} did not catch up in time -> {primary} remains the primary"},
    {890, STATE_STOPPING, 0, 0, STATE_STOPPING, DO_STAY, 0, "{primary} is stopping and {target} is catching up"},

    /* halting: the primary stops cleanly, and the replicas receive the rest */
    {910, STATE_HALTING, F_HALTED | F_FOR_RESTORE, 0, STATE_RESTORING, DO_INSTALL, 1, "the {change} is in progress on {copy}"},
    {920, STATE_HALTING, F_HALTED, 0, STATE_STOPPED, DO_STOP_ALL, 0, "stopping the replicas"},
    {990, STATE_HALTING, 0, 0, STATE_HALTING, DO_STAY, 0, "waiting for the server on {primary} to shut down"},

    /* stopped: no server runs */
    {1010, STATE_STOPPED, F_FOR_REMOVAL, 0, STATE_REMOVING, DO_STOP_ALL, 1, "the group is being removed"},
    {1020, STATE_STOPPED, F_HALT_DUE, 0, STATE_STOPPED, DO_HALT, 0, "the group stays stopped at the operator's request"},
    {1030, STATE_STOPPED, F_START_DUE | F_WAS_NEW, 0, STATE_NEW, DO_START, 0, "starting the group"},
    {1032, STATE_STOPPED, F_START_DUE | F_WAS_CREATING, 0, STATE_CREATING, DO_START, 0, "starting the group"},
    {1034, STATE_STOPPED, F_START_DUE | F_WAS_FAILING_OVER, 0, STATE_FENCING, DO_START, 0, "starting the group"},
    {1036, STATE_STOPPED, F_START_DUE, 0, STATE_RESTARTING, DO_START, 0, "starting the group"},
    {1080, STATE_STOPPED, F_UNTIL_BOOT, 0, STATE_STOPPED, DO_STAY, 1, "stopped until a host boots, or until `cluster start`"},
    {1090, STATE_STOPPED, 0, 0, STATE_STOPPED, DO_STAY, 1, "stopped until `group start`"},

    /* removing: the last logs are shipped, and then the group's records are deleted */
    {1190, STATE_REMOVING, 0, 0, STATE_REMOVING, DO_STAY, 1, "the group is being removed"},

    /* restoring: one node tries the staged copy, which accepts no write; the record still describes the old data */
    {1210, STATE_RESTORING, F_COPY_FAILED | F_WAS_NEW, 0, STATE_NEW, DO_REVERT, 2, "the restore was abandoned: {copy_error}"},
    {1212, STATE_RESTORING, F_COPY_FAILED | F_WAS_CREATING, 0, STATE_CREATING, DO_REVERT, 2, "the restore was abandoned: {copy_error}"},
    {1214, STATE_RESTORING, F_COPY_FAILED, 0, STATE_FENCING, DO_REVERT, 2, "the {change} was abandoned, and the group keeps its old data: {copy_error}"},
    {1220, STATE_RESTORING, F_COPY_READY, F_UNCONFIRMED, STATE_CREATING, DO_PROMOTE_COPY, 1, "{copy} has installed the data of the {change} -> new primary"},
    {1290, STATE_RESTORING, 0, 0, STATE_RESTORING, DO_STAY, 0, "the {change} is in progress on {copy}"},
};
/* clang-format on */

const size_t rule_count = sizeof rules / sizeof rules[0];

const char *rule_action_words(enum rule_action a)
{
	static const char *const words[RULE_ACTION_COUNT] = {
	        [DO_STAY] = "-",
	        [DO_SYNC_SET] = "commit the synchronous set",
	        [DO_CREATE] = "commit epoch 1, create the primary",
	        [DO_RESTART] = "restart the primary",
	        [DO_CONTINUE] = "confirm the primary, resume its server",
	        [DO_FENCE] = "stop the old primary, detach the replicas",
	        [DO_PROMOTE_BEST] = "commit a new epoch for the best candidate, promote it",
	        [DO_PROMOTE_SAME] = "commit a new epoch for the same primary, promote it",
	        [DO_CHECKPOINT] = "checkpoint on the primary",
	        [DO_CHECKPOINT_NOW] = "checkpoint on the primary, do not wait for subscribers",
	        [DO_STOP_OLD] = "stop the old primary cleanly",
	        [DO_PROMOTE_TARGET] = "commit a new epoch for the target, promote it",
	        [DO_FINISH] = "close the operation: ok",
	        [DO_ABANDON] = "close the operation: failed",
	        [DO_DROP_PLAN] = "cancel the scheduled switchover",
	        [DO_REFUSE] = "refuse the command",
	        [DO_PAUSE] = "pause",
	        [DO_RESUME] = "resume",
	        [DO_HALT] = "commit the goal, stop the primary cleanly",
	        [DO_STOP_ALL] = "commit the complete replicas as the synchronous set, stop every server",
	        [DO_START] = "start the servers",
	        [DO_INSTALL] = "stop every server, install the copy, start it fenced",
	        [DO_PROMOTE_COPY] = "commit a new epoch and history for the copy, promote it",
	        [DO_REVERT] = "put the old data back",
	};

	return words[a];
}

enum notice rule_notice(const struct rule *r)
{
	if (r->action == DO_FENCE)
		return NOTICE_FAILOVER;
	if (r->action == DO_CHECKPOINT)
		return NOTICE_PREPARE;
	if ((r->action == DO_FINISH || r->action == DO_ABANDON) && r->next == STATE_STEADY)
		return NOTICE_PRIMARY;
	if (r->action == DO_HALT && r->state != STATE_STOPPED)
		return NOTICE_PRIMARY;
	return NOTICE_OTHER;
}

const struct rule *rules_find(enum group_state state, fact_set facts)
{
	size_t i;

	for (i = 0; i < rule_count; i++)
		if (rules[i].state == state && (facts & rules[i].need) == rules[i].need && (facts & rules[i].bar) == 0)
			return &rules[i];
	return NULL;
}

bool rules_depend_on(enum group_state state, fact_set facts, fact_set undecided)
{
	for (const struct rule *r = rules; r < rules + rule_count; r++)
		if (r->state == state && (r->need & ~(facts | undecided)) == 0 && (r->bar & facts) == 0)
			return ((r->need | r->bar) & undecided) != 0;
	return true;
}

/* An earlier row that asks for no more than a later one of its state takes every case of it: the later row can never fire. */
static bool is_shadowed(const struct rule *earlier, const struct rule *later)
{
	return earlier->state == later->state && (earlier->need & ~later->need) == 0 && (earlier->bar & ~later->bar) == 0;
}

/* Where a steady group stays, a command would wait, and be carried out when nobody thinks of it any more: an earlier row begins
 * or refuses it. */
static bool is_waiting(const struct rule *r, fact_set asked)
{
	struct rule with = *r;
	const struct rule *earlier;

	with.need |= asked;
	for (earlier = rules; earlier < r; earlier++)
		if (is_shadowed(earlier, &with))
			return false;
	return r->state == STATE_STEADY && r->action == DO_STAY && (r->bar & asked) == 0;
}

int rules_check(struct err *e)
{
	const fact_set asked[] = {F_SWITCHOVER_ASKED, F_FAILOVER_ASKED, F_PAUSE_ASKED, F_RESUME_ASKED};
	size_t i, j;

	for (i = 0; i < rule_count; i++) {
		bool is_last = i + 1 == rule_count || rules[i + 1].state != rules[i].state;

		for (j = 0; j < sizeof asked / sizeof asked[0]; j++)
			if (is_waiting(&rules[i], asked[j]))
				return err_set(e, ERR_INVAL, "rule %d lets a command wait", rules[i].number);
		for (j = 0; j < i; j++)
			if (rules[j].number == rules[i].number)
				return err_set(e, ERR_INVAL, "two rules have the number %d", rules[i].number);
		if ((rules[i].need & rules[i].bar) != 0)
			return err_set(e, ERR_INVAL, "rule %d needs and bars the same fact", rules[i].number);
		if (is_last != (rules[i].need == 0 && rules[i].bar == 0))
			return err_set(e, ERR_INVAL, "rule %d: each state ends in its one row without guards", rules[i].number);
		for (j = 0; j < i; j++)
			if (is_shadowed(&rules[j], &rules[i]))
				return err_set(e, ERR_INVAL, "rule %d can never fire: rule %d takes its cases", rules[i].number,
				               rules[j].number);
	}
	return ERR_OK;
}

static void document_facts(struct buf *out, fact_set facts, const char *prefix, bool *is_first)
{
	int i;

	for (i = 0; i < FACT_COUNT; i++) {
		if ((facts >> i & 1) == 0)
			continue;
		buf_printf(out, "%s%s%s", *is_first ? "" : "; ", prefix, fact_words((enum fact_index)i));
		*is_first = false;
	}
}

void rules_document(struct buf *out)
{
	size_t i;

	buf_puts(out, "# Failover rules\n"
	              "\n"
	              "This page is generated from `core/control/rules.c` by `fsm-document`, and a test fails if it is out of "
	              "date. Within a state, the first matching rule applies.\n"
	              "The reason appears in the log, the events, the shell and the API.\n"
	              "\n"
	              "| rule | state | when | next | action | reason |\n"
	              "|--|--|--|--|--|--|\n");
	for (i = 0; i < rule_count; i++) {
		const struct rule *r = &rules[i];
		bool is_first = true;

		buf_printf(out, "| %d | %s | ", r->number, group_state_name(r->state));
		document_facts(out, r->need, "", &is_first);
		document_facts(out, r->bar, "not: ", &is_first);
		buf_printf(out, "%s | %s | %s | %s |\n", is_first ? "otherwise" : "",
		           r->next == r->state ? "-" : group_state_name(r->next), rule_action_words(r->action),
		           r->reason[0] != '\0' ? r->reason : "(healthy)");
	}
}
