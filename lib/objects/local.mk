# The client of an image store: WebDAV and S3 over libcurl.
noinst_LIBRARIES += lib/objects/libobjects.a
lib_objects_libobjects_a_SOURCES = \
	%D%/exchange.c %D%/exchange.h \
	%D%/objects.c %D%/objects.h \
	%D%/s3.c %D%/s3.h \
	%D%/web_file.c %D%/web_file.h \
	%D%/webdav.c %D%/webdav.h \
	%D%/xml.c %D%/xml.h
lib_objects_libobjects_a_CFLAGS = $(AM_CFLAGS) $(CURL_CFLAGS)
LINK_OBJECTS = lib/objects/libobjects.a $(LINK_CRYPTO) $(CURL_LIBS)
