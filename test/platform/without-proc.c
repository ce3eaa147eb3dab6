/*
 * For LD_PRELOAD: a model of macOS, in which /proc, /sys and /dev/shm do not exist. What macOS offers through
 * system calls stays: `ps`, and the files from which libuv reads the same facts on Linux.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/syscall.h>

static long redirected(long address) {
  const char *path = (const char *)address;
  const int flags = FNM_EXTMATCH | FNM_LEADING_DIR;
  if (path == NULL || strcmp(program_invocation_short_name, "ps") == 0) return address;
  if (fnmatch("/@(proc|sys|dev/shm)", path, flags) != 0) return address;
  if (fnmatch("/@(proc/@(stat|cpuinfo|self/@(exe|maps|stat))|sys/devices/system)", path, flags) == 0)
    return address;
  return (long)"/proc/absent/absent";
}

/* `change` replaces the argument that is the path. */
#define WRAP(name, change) \
  long wrapped_##name(long, long, long, long, long, long, long) __asm__(#name); \
  long wrapped_##name(long a, long b, long c, long d, long e, long f, long g) { \
    static long (*real)(long, ...); \
    if (real == NULL) real = dlsym(RTLD_NEXT, #name); \
    change; \
    return real(a, b, c, d, e, f, g); \
  }
#define BY_PATH(name) WRAP(name, a = redirected(a))
#define BY_PATH_64(name) BY_PATH(name) BY_PATH(name##64)

BY_PATH(access) BY_PATH(mkdir) BY_PATH(opendir) BY_PATH(readlink)
BY_PATH_64(open) BY_PATH_64(stat) BY_PATH_64(lstat) BY_PATH_64(scandir) BY_PATH_64(statfs) BY_PATH_64(statvfs)
WRAP(syscall, if (a == SYS_statx) c = redirected(c))
