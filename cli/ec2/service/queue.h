/*
 * A queue of ids that need work, for several threads.
 *
 * Invariants:
 * - Only one thread at a time has taken an id.
 * - An id that is added while it is taken gets another turn, after all that are waiting.
 */
#ifndef TCCP_CLI_EC2_QUEUE_H
#define TCCP_CLI_EC2_QUEUE_H

#include "cli/ec2/model/records.h"

struct ec2_queue;

/* It lasts until the process ends. */
struct ec2_queue *ec2_queue_new(void);
void ec2_queue_add(struct ec2_queue *queue, struct ec2_id id);
/* Waits for an id. The caller has to return it. */
struct ec2_id ec2_queue_take(struct ec2_queue *queue);
void ec2_queue_return(struct ec2_queue *queue, struct ec2_id id, bool has_more_work);

#endif
