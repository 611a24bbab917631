# Sources and tests that are on their way into their folders' local.mk.
