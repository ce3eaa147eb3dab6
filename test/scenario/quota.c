/* Makes a full file system look like an exceeded quota: LD_PRELOAD this. Real quotas do not bind root. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sys/types.h>
#include <sys/vfs.h>

#define AS_QUOTA(name, parameters, arguments) \
  ssize_t name parameters { \
    static ssize_t (*real) parameters; \
    if (real == 0) real = (ssize_t (*) parameters)dlsym(RTLD_NEXT, #name); \
    ssize_t written = real arguments; \
    if (written < 0 && errno == ENOSPC) errno = EDQUOT; \
    return written; \
  }
AS_QUOTA(write, (int fd, const void *data, size_t n), (fd, data, n))
AS_QUOTA(pwrite, (int fd, const void *data, size_t n, off_t at), (fd, data, n, at))
AS_QUOTA(pwrite64, (int fd, const void *data, size_t n, off64_t at), (fd, data, n, at))

#define WITH_ROOM(name, type) \
  int name(const char *path, struct type *found) { \
    static int (*real)(const char *, struct type *); \
    if (real == 0) real = (int (*)(const char *, struct type *))dlsym(RTLD_NEXT, #name); \
    int failed = real(path, found); \
    if (failed == 0) found->f_bavail = found->f_bfree = found->f_blocks; \
    return failed; \
  }
WITH_ROOM(statfs, statfs)
WITH_ROOM(statfs64, statfs64)
