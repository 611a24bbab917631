/* What the coordinator has found out about a host itself, and a VM's policy can require. Unlike an
 * attribute, nobody has just written it into the manifest. */
#ifndef TCCP_HEALTH_HOST_TRAIT_H
#define TCCP_HEALTH_HOST_TRAIT_H

/* Sets of them are bits. The state keeps these: add at the end, with a command level. */
enum host_trait {
    TRAIT_SECURE_BOOT,  /* a reference set that checks Secure Boot has accepted its boot */
    TRAIT_HARDWARE_TPM, /* the certificate of its EK names a maker of chips */
    TRAIT_ISOLATION,    /* no VM's memory-isolation was unhealthy there since it registered */
    TRAIT_HOST_PROFILE, /* a reference set for a closed node image has accepted its boot */
    TRAIT_COUNT
};
enum {
    TRAITS_ALL = (1U << TRAIT_COUNT) - 1,
    /* These depend on the set that accepts a host, so a renewal can change them. */
    TRAITS_OF_SET = 1U << TRAIT_SECURE_BOOT | 1U << TRAIT_HOST_PROFILE,
};

static inline const char *host_trait_name(enum host_trait trait)
{
    static const char *const names[TRAIT_COUNT] = {"secure-boot", "hardware-tpm",
                                                   "memory-isolation", "host-profile"};

    return names[trait];
}

#endif
