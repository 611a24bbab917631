#include "tcd/state/proposals.h"

#include "lib/crypto/entropy.h"
#include "lib/transport/timer.h"

#include <stdlib.h>

struct proposal {
    struct proposal_slot slot; /* first: the machine hands it back */
    proposal_done done;        /* NULL once it was called */
    void *argument;
};

static void proposal_free(struct proposal *proposal)
{
    if (proposal) {
        unpacked_command_cleanup(&proposal->slot.checked);
        free(proposal);
    }
}

static void applied(struct proposal_slot *slot, const struct outcome *outcome)
{
    struct proposal *proposal = (struct proposal *)slot;
    proposal_done done = proposal->done;

    proposal->done = NULL;
    done(proposal->argument, STATUS_OK, outcome);
}

static void finished(void *argument, enum status status)
{
    struct proposal *proposal = argument;

    if (proposal->done) {
        proposal->done(proposal->argument, status == STATUS_OK ? STATUS_UNKNOWN : status, NULL);
    }
    proposal_free(proposal);
}

void propose(struct replica *replica, struct command *command, proposal_done done, void *argument)
{
    OWN(bytes) struct bytes bytes = {0};
    struct proposal *proposal = malloc(sizeof *proposal);
    enum status status = STATUS_NO_MEMORY;

    command->time_s = time_wall_s();
    if (command->kind == COMMAND_LEVEL_RAISED && command->level_raised.level == LEVEL_AUDIT_LINKS) {
        entropy_fill(command->level_raised.audit_salt.bytes, SHA256_SIZE);
    }
    if (proposal) {
        *proposal = (struct proposal){
            .slot = {.applied = applied},
            .done = done,
            .argument = argument,
        };
        status = command_encode(command, &bytes);
    }
    if (status == STATUS_OK) {
        status = replica_propose(replica, bytes_view(&bytes), &proposal->slot, finished, proposal);
    }
    if (status != STATUS_OK) {
        proposal_free(proposal);
        done(argument, status, NULL);
    }
}
