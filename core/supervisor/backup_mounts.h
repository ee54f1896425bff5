/* Makes the usual places for backups writable in the sandbox of mhad.service. The unit cannot list them in ReadWritePaths=,
 * because systemd examines those paths and waits indefinitely for a file server that does not respond (ADR 0047). */
#ifndef SUPERVISOR_BACKUP_MOUNTS_H
#define SUPERVISOR_BACKUP_MOUNTS_H

/* Handles each existing directory in $MHA_UNIT_BACKUP_PATHS (separated by colons) in a child process, and waits at most a
 * second for it. A slower child continues, and the caller reaps it. Failures are logged. The process must have one thread and
 * be in the unit's mount namespace. */
void backup_mounts_make_writable(void);

#endif
