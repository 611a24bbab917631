/*
 * All settings that a customer can give a VM, and the table that describes them (ADR 186). Pure.
 * vm_spec_forms.h converts a specification to and from what is sent and stored. Invariants:
 *
 * - Each setting has one row. A setting survives every path, unless its row says otherwise.
 * - Zeroes mean that a setting is absent, or that the image decides.
 * - A specification owns nothing. Its views point into memory that the caller keeps.
 */
#ifndef TCCP_PROTOCOL_VM_SPEC_H
#define TCCP_PROTOCOL_VM_SPEC_H

#include "lib/protocol/types/backup_plan.h"
#include "lib/protocol/vm/boot_data.h"
#include "lib/protocol/vm/policy_change.h"
#include "lib/protocol/vm/vm_labels.h"

struct vm_spec_disk {
    char name[SECOND_DISK_NAME_LENGTH_MAX + 1];
    uint64_t size; /* bytes */
};

struct vm_spec_owner {
    struct digest key_id;
    enum owner_role role;
    struct view key; /* SubjectPublicKeyInfo; only of an administrator */
};

struct backup_destination;

struct vm_spec_schedule {
    struct backup_plan plan;                 /* Its place does not count. */
    bool has_bucket;                         /* Otherwise the backups go to the image store. */
    const struct backup_destination *bucket; /* NULL if its login is not known */
};

struct vm_spec {
    struct vm_settings settings; /* name, policy and networks */
    struct firewall firewall;    /* It counts only with a network. */
    struct vm_machine machine;
    bool is_ephemeral;
    uint64_t disk_size; /* bytes, of the boot disk */
    struct boot_data boot;
    struct view second_key;       /* SubjectPublicKeyInfo */
    struct digest kernel_profile; /* the image's, or the one that an owner has added */
    bool has_share;
    uint8_t share_key[SPKI_SIZE_MAX]; /* of its service */
    unsigned share_key_size;          /* 0: the launch chooses the service */
    unsigned disk_count;
    struct vm_spec_disk disks[SECOND_DISK_COUNT_MAX];

    /* These are the extras, which follow the launch in requests of their own. */
    struct vm_labels labels;
    unsigned owner_count;
    struct vm_spec_owner owners[OWNER_COUNT_MAX];
    struct vm_spec_schedule schedule;
};

enum vm_field_type {
    VM_FIELD_OPTION, /* the bit `option` of machine.options */
    /* These are at `offset`. */
    VM_FIELD_FLAG,   /* bool */
    VM_FIELD_NUMBER, /* uint32_t */
    VM_FIELD_SIZE,   /* uint64_t, in bytes */
    VM_FIELD_BYTES,  /* struct view */
    VM_FIELD_DIGEST, /* struct digest */
    /* A specification has only one of each of these. */
    VM_FIELD_NAME,
    VM_FIELD_POLICY,
    VM_FIELD_NETWORKS,
    VM_FIELD_FIREWALL,
    VM_FIELD_SHARE_KEY,
    VM_FIELD_DISKS,
    VM_FIELD_LABELS,
    VM_FIELD_OWNERS,
    VM_FIELD_SCHEDULE,
};

/* The ways in which a VM is made again from what was kept of it. Sets of them are bits. */
enum vm_path {
    VM_PATH_AGAIN = 1,
    VM_PATH_IMPORT = 2, /* export, and then import */
    VM_PATH_COPY = 4,
    VM_PATH_MIGRATION = 8,
    VM_PATH_RECOVERY = 16,
};

struct vm_field {
    const char *key;      /* the option without its dashes, and the key in a `vm apply` file */
    const char *argument; /* for help; NULL for a switch */
    const char *help;     /* NULL if it is not an option of `vm launch` */
    /* The switch with which an import or a copy leaves it out, or NULL. A launch has that of a
     * flag too, because an image or a context can set the flag. */
    const char *off_key, *off_help;
    const char *json_key;   /* in `vm get`; NULL if it is not shown there */
    const char *column;     /* For VM_FIELD_OPTION: its heading there. */
    const char *loss;       /* what the user is told on a path in `lost_on` */
    const char *carry_word; /* Only an extra has one: its name in --carry. */
    size_t offset;
    enum vm_field_type type;
    enum machine_option option;
    unsigned format;  /* the first VM format that has it; 0: all have */
    unsigned lost_on; /* the paths that do not carry it */
    bool is_repeatable;
};
/* In the order of the help text. A row without a key ends it. */
extern const struct vm_field vm_fields[];
enum { VM_FIELD_COUNT_MAX = 32 };

bool vm_field_equal(const struct vm_field *field, const struct vm_spec *one,
                    const struct vm_spec *other);
bool vm_field_is_set(const struct vm_field *field, const struct vm_spec *spec);
/* The sentence for the user if this VM loses the setting on that path, or else NULL. */
const char *vm_field_loss(const struct vm_field *field, const struct vm_spec *spec,
                          enum vm_path path);

/* The first machine option in the set that this VM format lacks, or NULL. */
const struct vm_field *vm_option_beyond_format(uint32_t options, unsigned format);

/* Compares what an owner can change: the SSH keys, in any order, and the user data. */
bool vm_boot_equal(const struct boot_data *one, const struct boot_data *other);

/* boot.host_name, or else the VM's name as a host name, which is written to `buffer`. */
struct view vm_spec_host_name(const struct vm_spec *spec, char buffer[NAME_LENGTH_MAX + 1]);
/* Gives the VM a key share, for the service with this SubjectPublicKeyInfo. */
void vm_spec_set_share(struct vm_spec *spec, struct view service);
static inline struct view vm_spec_share_key(const struct vm_spec *spec)
{
    return (struct view){spec->share_key, spec->share_key_size};
}
/* NULL if it has no data disk of that name. */
const struct vm_spec_disk *vm_spec_find_disk(const struct vm_spec *spec, const char *name);

#endif
