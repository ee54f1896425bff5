/* The leader installs the default alert of each health reason that no migration has created. It does so once, so a rule that
 * an operator has changed or removed stays so. */
#ifndef TELEMETRY_ALERT_DEFAULTS_H
#define TELEMETRY_ALERT_DEFAULTS_H

/* On the leader. Does nothing if all are installed. */
void alert_defaults_install(void);

#endif
