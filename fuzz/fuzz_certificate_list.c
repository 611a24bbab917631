/* Files and NV memory with certificates; the same bytes as the CAs that a host brings, which vouch
 * for nothing while no CA is trusted. */
#include "lib/attest/ek_certificate.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct ek_trust nobody = {.now_s = 1796083200, .accepts_expired = true};
    const struct view input = {data, size};
    OWN(certificate_list) struct certificate_list list = {0};
    OWN(bytes) struct bytes issuers = {0};
    struct tpm_public key = {0};
    struct refusal refusal;
    struct ek_facts facts;

    if (certificate_list_parse(&list, input) != STATUS_OK) {
        return 0;
    }
    ASSERT(list.count > 0);
    (void)ek_certificate_key(list.items[0], &key);
    ASSERT(ek_issuers_select(list.items[0], &list, &issuers) == STATUS_OK);
    ASSERT(list.items[0].size + issuers.size <= EK_CHAIN_SIZE_MAX);
    ASSERT(ek_certificate_check(list.items[0], input, &key, &nobody, &facts, &refusal) !=
           STATUS_OK);
    return 0;
}
