/*
 * The profiles of kernels that a guest has got after its image was sealed. Invariants:
 * - The file is stored before the coordinator learns its digest.
 * - A profile whose MAC is wrong never becomes part of a new one.
 */
#ifndef TCCP_CLIENT_VM_PROFILE_H
#define TCCP_CLIENT_VM_PROFILE_H

#include "lib/client/image/image_folder.h"
#include "lib/client/vm/vm_owner.h"

enum profile_trust {
    PROFILE_AUTHENTIC,
    PROFILE_UNPROVEN, /* Members before release 0.4 do not send the owner's MAC. */
};
/* The profile that an owner has added, or else the image's, which may be zeroes. One with a wrong
 * MAC is ignored with a warning. `purpose`: "export the VM". */
enum exit_code vm_profile_find(struct client_session *session, const char *purpose,
                               const struct owned_vm *owned, struct digest *ret_digest,
                               enum profile_trust *ret_trust);

struct vm_profile {
    char name[REQUEST_NAME_LENGTH_MAX + 1]; /* of the VM */
    struct digest digest;
    struct bytes file;
    char path[IMAGE_PATH_SIZE]; /* on this machine, or else a URL */
};
static inline void vm_profile_cleanup(struct vm_profile *profile)
{
    bytes_free(&profile->file);
}

/* `added` comes from image_profile_of_kernel(). `image` is a copy of the image's directory, or
 * NULL. *profile is zeroes, and has to be freed in either case. */
enum exit_code vm_profile_add(struct client_session *session, const char *word, struct view added,
                              const char *image, struct vm_profile *profile);

#endif
