# The programs that exist only in the images of closed hosts.
