#define ON_DEMAND_LIBRARY "libp11-kit.so.0"

#include "cli/on_demand/on_demand.h"

#include <p11-kit/p11-kit.h>
#include <p11-kit/uri.h>

/* clang-format off */
FORWARD(CK_FUNCTION_LIST **, p11_kit_modules_load_and_initialize, (int flags), (flags))
FORWARD_VOID(p11_kit_modules_finalize_and_release, (CK_FUNCTION_LIST **modules), (modules))
FORWARD(CK_FUNCTION_LIST *, p11_kit_module_for_name, (CK_FUNCTION_LIST **modules, const char *name),
        (modules, name))
FORWARD(CK_FUNCTION_LIST *, p11_kit_module_load, (const char *path, int flags), (path, flags))
FORWARD(CK_RV, p11_kit_module_initialize, (CK_FUNCTION_LIST *module), (module))
FORWARD(CK_RV, p11_kit_module_finalize, (CK_FUNCTION_LIST *module), (module))
FORWARD_VOID(p11_kit_module_release, (CK_FUNCTION_LIST *module), (module))
FORWARD(const char *, p11_kit_message, (void), ())
FORWARD_VOID(p11_kit_be_quiet, (void), ())
FORWARD(const char *, p11_kit_strerror, (CK_RV result), (result))

FORWARD(P11KitUri *, p11_kit_uri_new, (void), ())
FORWARD_VOID(p11_kit_uri_free, (P11KitUri *uri), (uri))
FORWARD(int, p11_kit_uri_parse, (const char *text, P11KitUriType type, P11KitUri *uri),
        (text, type, uri))
FORWARD(int, p11_kit_uri_any_unrecognized, (P11KitUri *uri), (uri))
FORWARD(CK_ATTRIBUTE *, p11_kit_uri_get_attribute, (P11KitUri *uri, CK_ATTRIBUTE_TYPE type),
        (uri, type))
FORWARD(CK_SLOT_ID, p11_kit_uri_get_slot_id, (P11KitUri *uri), (uri))
FORWARD(const char *, p11_kit_uri_get_module_name, (const P11KitUri *uri), (uri))
FORWARD(const char *, p11_kit_uri_get_module_path, (const P11KitUri *uri), (uri))
FORWARD(const char *, p11_kit_uri_get_pin_source, (const P11KitUri *uri), (uri))
FORWARD(int, p11_kit_uri_match_module_info, (const P11KitUri *uri, const CK_INFO *info), (uri, info))
FORWARD(int, p11_kit_uri_match_slot_info, (const P11KitUri *uri, const CK_SLOT_INFO *info),
        (uri, info))
FORWARD(int, p11_kit_uri_match_token_info, (const P11KitUri *uri, const CK_TOKEN_INFO *info),
        (uri, info))
/* clang-format on */
