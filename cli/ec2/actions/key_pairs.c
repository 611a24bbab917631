#include "cli/ec2/actions/key_pairs.h"

#include "cli/ec2/actions/tags.h"

#include "lib/base/plain_text.h"
#include "lib/crypto/entropy.h"
#include "lib/crypto/rsa_key.h"
#include "lib/protocol/cloudinit/ssh_key.h"
#include "lib/protocol/vm/vm_secret.h"

static const char *key_type_of(const char *line)
{
    static const struct {
        const char *prefix, *type;
    } types[] = {{"ssh-ed25519 ", "ed25519"}, {"ssh-rsa ", "rsa"}, {"ecdsa-sha2-", "ecdsa"}};

    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        if (view_begins_with(view_string(line), types[i].prefix)) {
            return types[i].type;
        }
    }
    return NULL;
}

/* Writes the key's line with a terminator, and OpenSSH's fingerprint. */
static enum status material_read(struct ec2_call *call, struct view material, struct writer *line,
                                 char ret_fingerprint[BASE64_SIZE(SHA256_SIZE)])
{
    OWN(wiped_bytes) struct bytes plain = {0};
    OWN(bytes) struct bytes blob = {0};
    struct refusal refusal = {.detail = "it is not text"};
    struct text_error text_error;
    const char *text;
    struct digest digest;

    if (plain_text_decode(material, &plain, &text_error) != STATUS_OK ||
        ssh_keys_parse(bytes_view(&plain), line, &refusal) != STATUS_OK) {
        return ec2_fail(call->error, "InvalidKey.Format", "This is not an OpenSSH public key: %s",
                        refusal.detail);
    }
    writer_u8(line, 0);
    text = line->status == STATUS_OK ? (const char *)line->data : "";
    if (!key_type_of(text) || text[strcspn(text, "\n") + 1] != '\0') {
        return ec2_fail(call->error, "InvalidKey.Format",
                        "Give one Ed25519, RSA or ECDSA key, without options before it.");
    }
    text += strcspn(text, " ") + 1;
    if (base64_decode((struct view){(const uint8_t *)text, strcspn(text, " \n")},
                      BOOT_SSH_KEYS_SIZE_MAX, &blob) != STATUS_OK) {
        return ec2_fail(call->error, "InvalidKey.Format", "The key is damaged.");
    }
    digest = sha256(bytes_view(&blob));
    base64_encode(digest_view(&digest), ret_fingerprint);
    return STATUS_OK;
}

static void key_pair_write(struct ec2_listing *listing, const Tccp__Ec2Record *record)
{
    ec2_field(listing, "keyPairId", "key-pair-id", record->id);
    ec2_field(listing, "keyName", "key-name", record->key_pair->name);
    ec2_field(listing, "keyFingerprint", "fingerprint", record->key_pair->fingerprint);
    ec2_field(listing, "keyType", "key-type", key_type_of(record->key_pair->public_key));
    ec2_xml_time(listing->xml, "createTime", record->created_at_s);
    ec2_tags_write(listing, record);
}

static enum status key_pair_add(struct ec2_call *call, struct view material)
{
    OWN(writer) struct writer line = writer_new(BOOT_SSH_KEYS_SIZE_MAX);
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(call->site->store);
    Tccp__Ec2KeyPair pair = TCCP__EC2_KEY_PAIR__INIT;
    char fingerprint[BASE64_SIZE(SHA256_SIZE)];
    Tccp__Ec2Record *record;

    (void)ec2_required(call->in, "KeyName");
    pair.name = protobuf_string(ec2_line(call->in, "KeyName"));
    TRY(material_read(call, material, &line, fingerprint));
    pair.public_key = (char *)line.data;
    pair.fingerprint = fingerprint;
    if (ec2_record_named(change.records, EC2_KEY_PAIR, pair.name)) {
        return ec2_fail(call->error, "InvalidKeyPair.Duplicate",
                        "The key pair '%s' exists already.", pair.name);
    }
    record = ec2_record_add(change.records, ec2_id_make("key-", ec2_id_seed()).text, &pair.base,
                            now_s());
    ec2_tags_expect(call, "key-pair");
    TRY(ec2_tags_apply(call, record));
    key_pair_write(&call->listing, record);
    return ec2_call_commit(call, &change);
}

enum status ec2_import_key_pair(struct ec2_call *call)
{
    OWN(wiped_bytes)
    struct bytes material = ec2_base64(call->in, "PublicKeyMaterial", BOOT_SSH_KEYS_SIZE_MAX);

    (void)ec2_required(call->in, "PublicKeyMaterial");
    return key_pair_add(call, bytes_view(&material));
}

/* RFC 4253, section 6.6. */
static enum status rsa_generate(struct writer *line, struct secret *ret_file)
{
    static const uint8_t exponent[] = {1, 0, 1};
    uint8_t modulus[1 + RSA_KEY_MODULUS_SIZE] = {0};
    char text[BASE64_SIZE(2 * RSA_KEY_MODULUS_SIZE)];
    OWN(writer) struct writer blob = writer_new((size_t)2 * RSA_KEY_MODULUS_SIZE);

    TRY(rsa_key_generate(modulus + 1, ret_file));
    writer_sized32(&blob, view_string("ssh-rsa"));
    writer_sized32(&blob, VIEW_OF_ARRAY(exponent));
    writer_sized32(&blob, VIEW_OF_ARRAY(modulus));
    base64_encode((struct view){blob.data, blob.size}, text);
    writer_view(line, view_string("ssh-rsa "));
    writer_view(line, view_string(text));
    return blob.status;
}

/* A host key has the same format, and is random if the key that it follows from is. */
static enum status ed25519_generate(struct writer *line, struct secret *ret_file)
{
    const struct digest no_vm = {{0}};
    OWN(secret) struct secret seed = {0};
    struct ssh_public_key public_key;

    TRY(secret_new(VM_KEY_SIZE, &seed));
    entropy_fill(seed.data, seed.size);
    TRY(ssh_host_key_public(secret_view(&seed), &no_vm, &public_key));
    writer_view(line, view_string(public_key.text));
    return ssh_host_key_private(secret_view(&seed), &no_vm, ret_file);
}

/* The response grows first, or that would leave copies of the key in freed memory. The key has no
 * character that XML would need to escape. */
static void private_key_write(struct writer *xml, const struct secret *file)
{
    const size_t size = xml->size;

    for (size_t i = 0; i < (size_t)2 * SECRET_SIZE_MAX; i++) {
        writer_u8(xml, 0);
    }
    xml->size = size;
    ec2_xml_open(xml, "keyMaterial");
    writer_view(xml, secret_view(file));
    ec2_xml_close(xml, "keyMaterial");
}

enum status ec2_create_key_pair(struct ec2_call *call)
{
    const bool is_rsa = strcmp(ec2_choice(call->in, "KeyType", "rsa ed25519") ?: "rsa", "rsa") == 0;
    OWN(writer) struct writer line = writer_new(BOOT_SSH_KEYS_SIZE_MAX);
    OWN(secret) struct secret file = {0};

    (void)ec2_choice(call->in, "KeyFormat", "pem");
    if ((is_rsa ? rsa_generate(&line, &file) : ed25519_generate(&line, &file)) != STATUS_OK) {
        return ec2_fail(call->error, EC2_INTERNAL, "The key cannot be generated.");
    }
    TRY(key_pair_add(call, (struct view){line.data, line.size}));
    private_key_write(call->xml, &file);
    return STATUS_OK;
}

/* As in EC2, it is no error if the key pair does not exist. */
enum status ec2_delete_key_pair(struct ec2_call *call)
{
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(call->site->store);
    const char *id = ec2_text(call->in, "KeyPairId");

    ec2_record_remove(change.records, id ? ec2_record_find(change.records, EC2_KEY_PAIR, id)
                                         : ec2_record_named(change.records, EC2_KEY_PAIR,
                                                            ec2_required(call->in, "KeyName")));
    ec2_xml_flag(call->xml, "return", true);
    return ec2_call_commit(call, &change);
}

enum status ec2_describe_key_pairs(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "keySet", "KeyPairId", "KeyName", "InvalidKeyPair.NotFound",
        "fingerprint key-name key-pair-id key-type tag-key"};
    const bool includes_key = ec2_flag(call->in, "IncludePublicKey");
    const Tccp__Ec2Record *record;

    TRY(ec2_call_list(call, &kind));
    for (size_t cursor = 0;
         (record = ec2_record_next(call->snapshot->records, EC2_KEY_PAIR, &cursor));) {
        if (ec2_item_begin(&call->listing, record->id, record->key_pair->name)) {
            key_pair_write(&call->listing, record);
            ec2_xml_text(call->xml, "publicKey",
                         includes_key ? record->key_pair->public_key : NULL);
            ec2_item_end(&call->listing);
        }
    }
    return ec2_listing_close(&call->listing);
}
