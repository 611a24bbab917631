#include "lib/client/image/image_trust.h"

#include "lib/base/text.h"
#include "lib/client/base/key_file.h"

static enum exit_code signer_refuse(const struct client_context *client,
                                    const struct backup_info *info, const char *remark)
{
    const struct digest signer = sha256(info->description.signer);
    const struct refusal refusal = refusal_make(REFUSAL_BAD_SIGNATURE, "its signer is %s, %s",
                                                hex_digest(&signer).text, remark);

    return client_refuse_with(client, "trust the backup", &refusal,
                              "this does not mean that it is damaged: if you know who made it, "
                              "pass --signed-by with that identity's "
                              "public key file or key id");
}

static enum exit_code owner_accept(const struct client_context *client,
                                   const struct image_trust *trust, const struct backup_info *info,
                                   struct view key)
{
    const struct backup_description *description = &info->description;
    const struct digest signer = sha256(description->signer);
    char name[REQUEST_NAME_LENGTH_MAX + 1];

    if (key.size == 0) {
        return signer_refuse(client, info, "not you");
    }
    switch (backup_reader_of(description, key, public_key_spki(trust->caller), name)) {
    case BACKUP_READER_STRANGER:
        return signer_refuse(client, info, "who does not share its VM with you");
    case BACKUP_READER_FIRST_OWNER:
        client_alert(client, "signed-by-second-owner",
                     "the backup was made by %s, whom you made the second owner of %s",
                     hex_digest(&signer).text, name);
        return EXIT_DONE;
    case BACKUP_READER_SECOND_OWNER:
        break;
    }
    if (!client_can_ask(client)) {
        return signer_refuse(client, info, "who made you a second owner, as anybody can");
    }
    client_alert(client, "signer-unverified",
                 "the backup was made by %s, who made you the second owner of %s; anybody can do "
                 "that, so check the key, or name it with --signed-by",
                 hex_digest(&signer).text, name);
    return client_confirm_step(client, "Trust this key");
}

static enum exit_code signer_choose(const struct client_context *client,
                                    const struct image_trust *trust, const struct backup_info *info,
                                    struct view key, struct public_key **ret_signer)
{
    struct view signer = info->description.signer;
    const struct digest signer_id = sha256(signer);
    struct digest named;

    if (trust->signed_by) {
        if (hex_decode(trust->signed_by, named.bytes, SHA256_SIZE) != STATUS_OK) {
            return public_key_load(client, trust->signed_by, ret_signer);
        }
        if (!backup_info_is_described(info)) {
            return client_fail_usage(client, "this image does not hold its signer's key, so name "
                                             "the public key's file instead of its id");
        }
        if (!digest_equal(&named, &signer_id)) {
            return signer_refuse(client, info, "not the key that you named");
        }
    } else if (!backup_info_is_described(info)) {
        signer = public_key_spki(trust->caller);
    } else if (!view_equal(signer, public_key_spki(trust->caller))) {
        CLIENT_TRY(owner_accept(client, trust, info, key));
    }
    return client_check(client, "read the signer's key", public_key_parse(signer, ret_signer));
}

enum exit_code image_trust_check(const struct client_context *client,
                                 const struct image_trust *trust, const struct image_folder *image,
                                 const struct backup_info *info, struct view key)
{
    OWN(public_key) struct public_key *signer = NULL;
    struct refusal refusal = refusal_make(REFUSAL_BAD_SIGNATURE, "it names another signer");

    CLIENT_TRY(signer_choose(client, trust, info, key, &signer));
    CLIENT_TRY(image_folder_check_signature(client, image, &trust->perimeter_id, signer));
    if (backup_info_is_described(info) &&
        (!view_equal(info->description.signer, public_key_spki(signer)) ||
         document_signature_check(
             SIGNED_BACKUP_DESCRIPTION, &(struct scope){trust->perimeter_id, 0},
             bytes_view(&info->message.document), bytes_view(&info->message.signature), signer,
             &refusal) != STATUS_OK)) {
        return client_refuse_with(client, "trust the backup's file `description`", &refusal,
                                  "the file only describes the backup: remove it to continue");
    }
    return EXIT_DONE;
}
