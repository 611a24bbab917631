/* The agent's end of the socket to one tccp-monitor, on libuv. It lets through only answers that
 * are well-formed and due, and only so many in one scan. */
#ifndef TCCP_NODEAGENT_MONITOR_CLIENT_H
#define TCCP_NODEAGENT_MONITOR_CLIENT_H

#include "nodeagent/health/monitor_message.h"

struct uv_loop_s;
struct monitor_client;

/* answer: NULL where the monitor has ended or broken the rules; nothing comes after that. It may
 * close the client. */
typedef void (*monitor_on_answer)(void *argument, const struct monitor_answer *answer);

/* Takes `fd` in any case. */
WARN_UNUSED enum status monitor_client_open(struct uv_loop_s *loop, int fd,
                                            monitor_on_answer on_answer, void *argument,
                                            struct monitor_client **ret_client);
/* The monitor ends. NULL is fine. */
void monitor_client_close(struct monitor_client *client);

/* fd: -1 for none; it stays the caller's. All but SETUP are answered. */
WARN_UNUSED enum status monitor_client_send(struct monitor_client *client,
                                            const struct monitor_request *request, int fd);

#endif
