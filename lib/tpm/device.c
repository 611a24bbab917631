#include "lib/tpm/device.h"

#include "lib/base/arithmetic.h"
#include "lib/base/format.h"
#include "lib/tpm/saved_key.h"
#include "lib/tpm/templates.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <tss2/tss2_rc.h>
#include <tss2/tss2_sys.h>
#include <tss2/tss2_tctildr.h>

enum {
    PAUSE_MS_FIRST = 10,
    PAUSE_MS_MAX = 500,
    HANDLE_COUNT_MAX = 64,
    OVERWRITE_PCR_MASK = 0xff, /* An answer of 8 digests: longer than any secret. */
};

/* Where transient objects and loaded sessions begin among the handles (part 2, 7.4). tss2's own
 * names for them shift into the sign. */
static const TPM2_HANDLE objects_first = 0x80000000, sessions_first = 0x02000000;

/* Before main(), because setenv() and threads do not go together. */
__attribute__((constructor)) static void library_silence(void)
{
    (void)setenv("TSS2_LOG", "all+none", 0);
}

uint64_t tpm_clock_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

unsigned tpm_elapsed_ms(uint64_t start_ms)
{
    return (unsigned)max_u64(tpm_clock_ms() - start_ms, 1);
}

bool tpm_puts_off(TSS2_RC answer)
{
    return answer == TPM2_RC_RETRY || answer == TPM2_RC_YIELDED || answer == TPM2_RC_TESTING ||
           answer == TPM2_RC_NV_RATE || answer == TPM2_RC_NV_UNAVAILABLE;
}

bool attempt_again(struct attempt *attempt, TSS2_RC rc)
{
    struct timespec pause;

    if (!tpm_puts_off(tpm_answer(rc)) || attempt->waited_ms >= TPM_RETRY_MS_MAX) {
        return false;
    }
    attempt->pause_ms = attempt->pause_ms == 0 ? PAUSE_MS_FIRST : attempt->pause_ms * 2;
    if (attempt->pause_ms > PAUSE_MS_MAX) {
        attempt->pause_ms = PAUSE_MS_MAX;
    }
    attempt->waited_ms += attempt->pause_ms;
    pause = (struct timespec){attempt->pause_ms / 1000, attempt->pause_ms % 1000 * 1000000L};
    (void)nanosleep(&pause, NULL);
    return true;
}

TSS2_RC tpm_answer(TSS2_RC rc)
{
    TSS2_RC layer = rc & TSS2_RC_LAYER_MASK;

    /* A resource manager passes the TPM's answers on under a layer of its own. */
    if (layer != TSS2_TPM_RC_LAYER && layer != TSS2_RESMGR_TPM_RC_LAYER) {
        return 0;
    }
    rc &= ~TSS2_RC_LAYER_MASK;
    return rc & TPM2_RC_FMT1 ? rc & (TPM2_RC_FMT1 | 0x3f) : rc;
}

bool tpm_faults_parameter(TSS2_RC rc)
{
    return tpm_answer(rc) & TPM2_RC_FMT1 && rc & TPM2_RC_P;
}

static bool is_password_refused(TSS2_RC answer)
{
    return answer == TPM2_RC_AUTH_FAIL || answer == TPM2_RC_BAD_AUTH;
}

void tpm_failed(struct tpm *tpm, const char *hint, const char *format, ...)
{
    /* The first one: what follows may be its consequence. */
    if (!tpm->failure[0]) {
        FORMAT_ARGUMENTS(tpm->failure, sizeof tpm->failure, format);
        tpm->hint = hint;
    }
}

/* What an administrator can do about an answer. */
static const char *answer_hint(TSS2_RC answer)
{
    if (tpm_puts_off(answer)) {
        return "it puts commands off for too long: see what else uses it";
    }
    switch (answer) {
    case 0:
        return "see whether the device or the emulator is there, and who else has it open";
    case TPM2_RC_INITIALIZE:
        return "the TPM was reset without its host: reboot the host";
    case TPM2_RC_FAILURE:
        return "the TPM is in failure mode: power the host off and on";
    case TPM2_RC_LOCKOUT:
        return "the TPM locked itself after wrong passwords: wait, or clear the lockout";
    case TPM2_RC_OBJECT_MEMORY:
    case TPM2_RC_SESSION_MEMORY:
    case TPM2_RC_OBJECT_HANDLES:
    case TPM2_RC_SESSION_HANDLES:
    case TPM2_RC_MEMORY:
        return "its slots are full: have nothing use it but by way of the resource manager";
    default: /* Not an enum: all others say what they mean. */
        return "";
    }
}

enum status tpm_status(struct tpm *tpm, const char *command, TSS2_RC rc)
{
    TSS2_RC answer = tpm_answer(rc);

    if (rc == TSS2_RC_SUCCESS) {
        if (tpm->on_answer) {
            tpm->on_answer(tpm->answer_argument);
        }
        return STATUS_OK;
    }
    /* What tss2 says of troubles of its own is no help to anybody. */
    tpm_failed(tpm, answer_hint(answer), "%s: %s (0x%x)", command,
               answer != 0 ? Tss2_RC_Decode(rc) : "no answer, or not a TPM's", rc);
    return is_password_refused(answer) ? STATUS_DENIED : STATUS_TPM;
}

const char *tpm_failure(const struct tpm *tpm)
{
    return tpm->failure;
}

const char *tpm_failure_hint(const struct tpm *tpm)
{
    return tpm->hint ? tpm->hint : "";
}

struct tpm_times tpm_times(const struct tpm *tpm)
{
    return tpm->times;
}

void tpm_watch(struct tpm *tpm, void (*on_answer)(void *argument), void *argument)
{
    tpm->on_answer = on_answer;
    tpm->answer_argument = argument;
}

void tpm_allow_persistence(struct tpm *tpm)
{
    tpm->may_persist = true;
}

void tpm_slot_free(struct tpm_slot *slot)
{
    struct tpm_slot old = TAKE(*slot);

    if (old.is_persistent) {
        (void)Esys_TR_Close(old.tpm->esys, &old.handle);
    } else if (old.tpm) {
        /* Nothing more can be done here about a failure than to keep it: what was left behind goes
         * with the connection. */
        (void)!TPM_CALL(old.tpm, "FlushContext", Esys_FlushContext(old.tpm->esys, old.handle));
    }
}

TSS2_RC tpm_primary_try(struct tpm *tpm, ESYS_TR hierarchy, const TPM2B_PUBLIC *template,
                        struct tpm_slot *ret_slot, TPMT_PUBLIC *ret_area)
{
    const TPM2B_SENSITIVE_CREATE sensitive = {0};
    const TPM2B_DATA outside_info = {0};
    const TPML_PCR_SELECTION creation_pcrs = {0};
    OWN_ESYS TPM2B_PUBLIC *public = NULL;
    ESYS_TR handle;
    TSS2_RC rc = TPM_RUN(Esys_CreatePrimary(tpm->esys, hierarchy, ESYS_TR_PASSWORD, ESYS_TR_NONE,
                                            ESYS_TR_NONE, &sensitive, template, &outside_info,
                                            &creation_pcrs, &handle, &public, NULL, NULL, NULL));

    if (rc == TSS2_RC_SUCCESS) {
        *ret_slot = (struct tpm_slot){.tpm = tpm, .handle = handle};
        *ret_area = public->publicArea;
    }
    return rc;
}

static enum status hierarchy_failed(struct tpm *tpm, ESYS_TR hierarchy, bool is_off)
{
    tpm_failed(tpm,
               is_off ? "switch it on in the firmware's setup"
                      : "clear the TPM in the firmware's setup, which erases all keys in it",
               "its %s hierarchy %s", hierarchy == ESYS_TR_RH_OWNER ? "owner" : "endorsement",
               is_off ? "is switched off" : "has a password");
    return STATUS_DENIED;
}

enum status tpm_primary(struct tpm *tpm, ESYS_TR hierarchy, const TPM2B_PUBLIC *template,
                        struct tpm_slot *ret_slot, TPMT_PUBLIC *ret_area)
{
    const TSS2_RC rc = tpm_primary_try(tpm, hierarchy, template, ret_slot, ret_area);
    const bool is_off = tpm_answer(rc) == TPM2_RC_HIERARCHY;

    return is_off || is_password_refused(tpm_answer(rc)) ? hierarchy_failed(tpm, hierarchy, is_off)
                                                         : tpm_status(tpm, "CreatePrimary", rc);
}

enum status tpm_session(struct tpm *tpm, TPM2_SE type, ESYS_TR key, TPMA_SESSION attributes,
                        struct tpm_slot *ret_slot)
{
    const TPMT_SYM_DEF aes = {
        .algorithm = TPM2_ALG_AES, .keyBits.aes = 128, .mode.aes = TPM2_ALG_CFB};
    OWN(tpm_slot) struct tpm_slot session = {0};
    ESYS_TR handle;

    TRY(TPM_CALL(tpm, "StartAuthSession",
                 Esys_StartAuthSession(tpm->esys, key, ESYS_TR_NONE, ESYS_TR_NONE, ESYS_TR_NONE,
                                       ESYS_TR_NONE, NULL, type, &aes, TPM2_ALG_SHA256, &handle)));
    session = (struct tpm_slot){.tpm = tpm, .handle = handle};
    /* It ends when we flush it, not when it was used: one rule for all paths. */
    TRY(TPM_CALL(tpm, "session attributes",
                 Esys_TRSess_SetAttributes(tpm->esys, handle,
                                           attributes | TPMA_SESSION_CONTINUESESSION, 0xff)));
    *ret_slot = TAKE(session);
    return STATUS_OK;
}

void tpm_overwrite_buffer(struct tpm *tpm)
{
    OWN(bytes) struct bytes values = {0};

    (void)!tpm_pcr_read(tpm, OVERWRITE_PCR_MASK, &values);
}

/* On a raw socket nobody else starts the TPM; that it is started already is no failure. */
static enum status tpm_startup(struct tpm *tpm)
{
    TSS2_RC rc = TPM_RUN(Esys_Startup(tpm->esys, TPM2_SU_CLEAR));

    return tpm_answer(rc) == TPM2_RC_INITIALIZE ? STATUS_OK : tpm_status(tpm, "Startup", rc);
}

/* The TPM answers these from its memory, so they show what any command costs. */
static enum status capability_get(struct tpm *tpm, TPM2_CAP kind, UINT32 first, UINT32 count,
                                  TPMS_CAPABILITY_DATA **ret_data)
{
    const uint64_t start_ms = tpm_clock_ms();
    const TSS2_RC rc = TPM_RUN(Esys_GetCapability(
        tpm->esys, ESYS_TR_NONE, ESYS_TR_NONE, ESYS_TR_NONE, kind, first, count, NULL, ret_data));
    const unsigned elapsed_ms = tpm_elapsed_ms(start_ms);

    if (rc == TSS2_RC_SUCCESS && (!tpm->times.command_ms || elapsed_ms < tpm->times.command_ms)) {
        tpm->times.command_ms = elapsed_ms;
    }
    return tpm_status(tpm, "GetCapability", rc);
}

enum status tpm_list_handles(struct tpm *tpm, TPM2_HANDLE first, TPML_HANDLE *ret_handles)
{
    OWN_ESYS TPMS_CAPABILITY_DATA *capability = NULL;

    TRY(capability_get(tpm, TPM2_CAP_HANDLES, first, HANDLE_COUNT_MAX, &capability));
    *ret_handles = capability->data.handles;
    return STATUS_OK;
}

enum status tpm_require_owner(struct tpm *tpm)
{
    OWN_ESYS TPMS_CAPABILITY_DATA *capability = NULL;

    TRY(capability_get(tpm, TPM2_CAP_TPM_PROPERTIES, TPM2_PT_PERMANENT, 2, &capability));
    for (UINT32 i = 0; i < capability->data.tpmProperties.count; i++) {
        const TPMS_TAGGED_PROPERTY *each = &capability->data.tpmProperties.tpmProperty[i];
        const bool is_off =
            each->property == TPM2_PT_STARTUP_CLEAR && !(each->value & TPMA_STARTUP_CLEAR_SHENABLE);

        if (is_off ||
            (each->property == TPM2_PT_PERMANENT && each->value & TPMA_PERMANENT_OWNERAUTHSET)) {
            return hierarchy_failed(tpm, ESYS_TR_RH_OWNER, is_off);
        }
    }
    return STATUS_OK;
}

/* Flushes what a program that died left behind. ESYS knows no handles but its own: hence SAPI. */
static enum status tpm_flush_leftovers(struct tpm *tpm, TPM2_HANDLE first)
{
    TSS2_SYS_CONTEXT *sys;
    TPML_HANDLE handles;

    TRY(TPM_CALL(tpm, "GetSysContext", Esys_GetSysContext(tpm->esys, &sys)));
    TRY(tpm_list_handles(tpm, first, &handles));
    for (UINT32 i = 0; i < handles.count; i++) {
        TRY(TPM_CALL(tpm, "FlushContext", Tss2_Sys_FlushContext(sys, handles.handle[i])));
    }
    return STATUS_OK;
}

static enum status tpm_check_bank(struct tpm *tpm)
{
    OWN_ESYS TPMS_CAPABILITY_DATA *capability = NULL;
    const TPML_PCR_SELECTION *banks;

    TRY(capability_get(tpm, TPM2_CAP_PCRS, 0, 1, &capability));
    banks = &capability->data.assignedPCR;
    for (UINT32 i = 0; i < banks->count; i++) {
        const TPMS_PCR_SELECTION *bank = &banks->pcrSelections[i];

        if (bank->hash == TPM2_ALG_SHA256 && bank->sizeofSelect >= 3 &&
            bank->pcrSelect[0] == 0xff && bank->pcrSelect[1] == 0xff &&
            bank->pcrSelect[2] == 0xff) {
            return STATUS_OK;
        }
    }
    tpm_failed(tpm, "enable the SHA-256 bank in the firmware", "its SHA-256 bank of PCRs is off");
    return STATUS_UNSUPPORTED;
}

static enum status tpm_reach(struct tpm *tpm)
{
    const char *device = tcti_device(tpm->name);
    struct stat about;
    TSS2_RC rc;

    /* tss2 would open any file for a device, and write to it. */
    if (device && (stat(device, &about) != 0 || !S_ISCHR(about.st_mode))) {
        tpm_failed(tpm, "enable the TPM in the firmware, and its driver in the kernel",
                   "there is no device %s", device);
        return STATUS_NOT_FOUND;
    }
    rc = Tss2_TctiLdr_Initialize(tpm->name, &tpm->tcti);
    if (rc != TSS2_RC_SUCCESS) {
        tpm->tcti = NULL;
        tpm_failed(tpm,
                   device ? "the agent's user must be in the group of the device" : answer_hint(0),
                   "it cannot be opened (0x%x)", rc);
        return STATUS_NOT_FOUND;
    }
    return STATUS_OK;
}

static enum status leftovers_flush(struct tpm *tpm)
{
    TRY(tpm_flush_leftovers(tpm, objects_first));
    return tpm_flush_leftovers(tpm, sessions_first);
}

static enum status tpm_begin(struct tpm *tpm)
{
    OWN(tpm_slot) struct tpm_slot ak = {0};
    TPM2B_PUBLIC template = template_ak();
    TPMT_PUBLIC area;

    TRY(tpm_reach(tpm));
    TRY(TPM_CALL(tpm, "connect", Esys_Initialize(&tpm->esys, tpm->tcti, NULL)));
    if (tcti_is_raw(tpm->name)) {
        TRY(tpm_startup(tpm));
        TRY(leftovers_flush(tpm));
    }
    TRY(tpm_check_bank(tpm));
    TRY(tpm_primary(tpm, ESYS_TR_RH_ENDORSEMENT, &template, &ak, &area));
    return saved_key_store(&tpm->ak, &ak, &area);
}

enum status tpm_connect(struct tpm *tpm)
{
    enum status status;

    ASSERT(!tpm_is_connected(tpm));
    tpm->failure[0] = '\0';
    tpm->hint = NULL;
    status = tpm_begin(tpm);
    if (status != STATUS_OK) {
        tpm_disconnect(tpm);
    }
    return status;
}

void tpm_disconnect(struct tpm *tpm)
{
    Esys_Free(TAKE(tpm->ak.context));
    Esys_Free(TAKE(tpm->ek.context));
    tpm->counter = ESYS_TR_NONE;
    /* After a failure there may be more, and nobody behind a raw socket to look after it. */
    if (tpm->esys && tpm->failure[0] && tcti_is_raw(tpm->name)) {
        (void)!leftovers_flush(tpm);
    }
    Esys_Finalize(&tpm->esys);
    Tss2_TctiLdr_Finalize(&tpm->tcti);
}

bool tpm_is_connected(const struct tpm *tpm)
{
    return tpm->tcti != NULL;
}

enum status tpm_new(const char *tcti, struct tpm **ret_tpm)
{
    struct tpm *tpm;
    const char *why;

    TRY(tcti_check(tcti, &why));
    tpm = calloc(1, sizeof *tpm);
    if (!tpm) {
        return STATUS_NO_MEMORY;
    }
    (void)snprintf(tpm->name, sizeof tpm->name, "%s", tcti);
    tpm->counter = ESYS_TR_NONE;
    *ret_tpm = tpm;
    return STATUS_OK;
}

void tpm_close(struct tpm *tpm)
{
    tpm_disconnect(tpm);
    free(tpm);
}

TPML_PCR_SELECTION tpm_selection(uint32_t pcr_mask)
{
    ASSERT(pcr_mask != 0 && (pcr_mask & ~(uint32_t)PCR_MASK_ALL) == 0);
    return (TPML_PCR_SELECTION){
        .count = 1,
        .pcrSelections = {{.hash = TPM2_ALG_SHA256,
                           .sizeofSelect = PCR_COUNT / 8,
                           .pcrSelect = {pcr_mask & 0xff, pcr_mask >> 8 & 0xff,
                                         pcr_mask >> 16 & 0xff}}},
    };
}
