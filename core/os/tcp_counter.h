/* The kernel's TCP counters for this network namespace. */
#ifndef CORE_OS_TCP_COUNTER_H
#define CORE_OS_TCP_COUNTER_H

#include <stdint.h>

/* Columns of the line "Tcp:" in /proc/net/snmp. */
enum tcp_counter { TCP_COUNTER_ACCEPTED = 6, TCP_COUNTER_RETRANSMITTED = 12 };

/* 0: unknown. Only one thread may call it. */
uint64_t tcp_counter_read(enum tcp_counter counter);

#endif
