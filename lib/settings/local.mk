# A user's contexts, environment and passphrases, which lib/client does not read.
LINK_SETTINGS = lib/settings/libsettings.a $(LINK_CLIENT)
noinst_LIBRARIES += lib/settings/libsettings.a
lib_settings_libsettings_a_SOURCES = %D%/user_key.c %D%/user_key.h %D%/user_settings.c %D%/user_settings.h
