/* What this node's store wants from the control process. */
#ifndef API_STORE_ASK_H
#define API_STORE_ASK_H

#define STORE_ASK_CHANNEL "mha_control"
void store_ask_came(const char *payload);
void store_ask_forget(void); /* the session was lost */

#endif
