/*
 * What each VM format has. Only codecs and the code that negotiates a format name its number. All
 * other code asks for a feature. What a node can do is in lib/base/capability.h.
 */
#ifndef TCCP_PROTOCOL_GUEST_FORMAT_H
#define TCCP_PROTOCOL_GUEST_FORMAT_H

#include <stdbool.h>
#include <stdint.h>

enum {
    GUEST_VERSION_FIRST = 1,
    GUEST_VERSION_SETUP = 2,
    GUEST_VERSION_DISPLAY = 3,
    GUEST_VERSION_INTEGRITY = 4,
    GUEST_VERSION_FIFTH = 5, /* No release knows it, so new features belong here. */
};
enum { GUEST_VERSION_LATEST = GUEST_VERSION_FIFTH };

/* The value is the first format with that feature. */
enum guest_feature {
    /* NICs, console, boot data, power button and a key of its own instead of the image's. */
    FEATURE_SETUP = GUEST_VERSION_SETUP,
    FEATURE_DISPLAY = GUEST_VERSION_DISPLAY,         /* a VGA device and a machine UUID */
    FEATURE_DISCARD = GUEST_VERSION_DISPLAY,         /* disks that free what it discards */
    FEATURE_TINY_CLOUD_KEYS = GUEST_VERSION_DISPLAY, /* SSH keys that tiny-cloud reads too */
    FEATURE_ROUTES = GUEST_VERSION_DISPLAY,          /* routes for each of its networks */
    FEATURE_HOST_PROFILE = GUEST_VERSION_DISPLAY,    /* a proof that can show closed hosts */
    FEATURE_SUSPEND = GUEST_VERSION_DISPLAY,         /* memory that can be saved to its boot disk */
    FEATURE_TOKENS = GUEST_VERSION_DISPLAY,          /* a token port, if its policy asks for one */
    FEATURE_VTPM = GUEST_VERSION_DISPLAY,            /* a TPM, if its launch asks for one */
    /* Every node that runs this format can key a migration with K_VM, and so has to. */
    FEATURE_KEYED_MIGRATION_ONLY = GUEST_VERSION_INTEGRITY,
    /* The disk engine authenticates its ephemeral disk, and copies it at a migration. */
    FEATURE_EPHEMERAL_STORE = GUEST_VERSION_INTEGRITY,
    FEATURE_OPTIONS = GUEST_VERSION_INTEGRITY,     /* machine options other than the vTPM */
    FEATURE_SPREAD = GUEST_VERSION_INTEGRITY,      /* nodes can parse a policy that names a group */
    FEATURE_BOOT_CHANGE = GUEST_VERSION_INTEGRITY, /* it applies new SSH keys and user data */
    FEATURE_CLOCK = GUEST_VERSION_INTEGRITY,       /* a script that sets the clock after a pause */
    FEATURE_TOKEN_ISSUER = GUEST_VERSION_INTEGRITY, /* nodes can parse a policy that names one */
    /* Its launch came at a command level at which closed members record suspected rollbacks. */
    FEATURE_ROLLBACK_RECORD = GUEST_VERSION_INTEGRITY,
    FEATURE_SYNCED_SETUP = GUEST_VERSION_FIFTH,    /* cloud-init's setup survives a reset */
    FEATURE_KEY_SHARE = GUEST_VERSION_FIFTH,       /* The customer may hold a part of its key. */
    FEATURE_PRIVATE_NETWORK = GUEST_VERSION_FIFTH, /* It can join a private network. */
    FEATURE_DEDICATED = GUEST_VERSION_FIFTH,       /* It can ask for a node without neighbours. */
};

static inline bool guest_format_has(unsigned version, enum guest_feature feature)
{
    return version >= (unsigned)feature;
}

/* Optional parts of a machine. A set of these bits is signed, stored and sent as one number. */
enum machine_option { MACHINE_VTPM = 1, MACHINE_WATCHDOG = 2 };

/* The set that a format can have. That of a released format never grows. */
static inline uint32_t guest_format_options(unsigned version)
{
    return (guest_format_has(version, FEATURE_VTPM) ? MACHINE_VTPM : 0) |
           (guest_format_has(version, FEATURE_OPTIONS) ? MACHINE_WATCHDOG : 0);
}

/* Orders and the state name the version only from 3 on, so that older programs can read them for
 * every other VM. These convert such a field, of a VM with a GuestSetup. */
static inline unsigned guest_version_of_field(unsigned field)
{
    return field > GUEST_VERSION_SETUP ? field : GUEST_VERSION_SETUP;
}

static inline unsigned guest_version_to_field(unsigned version)
{
    return version > GUEST_VERSION_SETUP ? version : 0;
}

#endif
