/* Which entry of the manifest applies to a host, for both sides of registration. */
#include "lib/protocol/registration/registration.h"

#include "lib/base/text.h"
#include "lib/perimeter/manifest.h"

enum status registration_policy(const struct manifest *manifest, enum attester_role role,
                                const struct tpm_name *ek_name,
                                const struct manifest_policy **ret_policy, const char **ret_name,
                                struct refusal *ret_refusal)
{
    struct view name = tpm_name_view(ek_name);
    char text[HEX_SIZE(TPM_NAME_SIZE_MAX)];

    if (role == ATTESTER_MEMBER) {
        const struct manifest_member *member = manifest_member_by_ek(manifest, name);

        if (member) {
            *ret_policy = manifest->member_policy;
            *ret_name = member->name;
            return STATUS_OK;
        }
    } else {
        const struct manifest_node *node = manifest_node_by_ek(manifest, name);

        if (node) {
            *ret_policy = node->policy;
            *ret_name = node->name;
            return STATUS_OK;
        }
    }
    hex_encode(name, text);
    return refuse(ret_refusal, REFUSAL_EK_NOT_IN_MANIFEST, "no %s has the endorsement key %s",
                  role == ATTESTER_MEMBER ? "member" : "node", text);
}
