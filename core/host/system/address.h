/* Warns while an address of node.yaml is missing on this host. */
#ifndef HOST_ADDRESS_H
#define HOST_ADDRESS_H

void address_tick(void);
const char *address_problem(void); /* static; "" while this host has the node's address */

#endif
