// Swift's module of the C library leaves this header out.
#include <sys/xattr.h>
