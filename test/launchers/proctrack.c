/*
 * A Slurm plugin that delivers signals as proctrack/cgroup does, without touching the machine's cgroups.
 *
 * Each step gets a UTS namespace, which none of its processes can leave by forking. KILL goes to all members,
 * and other signals only to the tasks, which are the children of slurmstepd. The plugin is linked against
 * proctrack/linuxproc, which supplies the remaining symbols.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

const char plugin_type[] = "proctrack/tasks";

static ino_t step_namespace;

static ino_t namespace_of(int pid) {
  char path[64];
  struct stat found;
  snprintf(path, sizeof path, "/proc/%d/ns/uts", pid);
  return stat(path, &found) == 0 ? found.st_ino : 0;
}

static int parent_of(int pid) {
  char text[512] = "";
  snprintf(text, sizeof text, "/proc/%d/stat", pid);
  FILE *file = fopen(text, "r");
  if (file == NULL) return 0;
  char *end = fgets(text, sizeof text, file) == NULL ? NULL : strrchr(text, ')');
  fclose(file);
  return end == NULL ? 0 : atoi(end + 4);
}

/* Every Slurm daemon loads the plugin, but only slurmstepd has a step. */
int init(void) {
  char program[256] = "";
  if (readlink("/proc/self/exe", program, sizeof program - 1) < 0 || !strstr(program, "slurmstepd")) return 0;
  ino_t machine = namespace_of(getpid());
  if (unshare(CLONE_NEWUTS) != 0) return -1;
  /* In another thread than the main one, the step would seem to contain the whole machine. */
  if (namespace_of(getpid()) == machine) return -1;
  step_namespace = namespace_of(getpid());
  return 0;
}

int proctrack_p_signal(uint64_t id, int signal) {
  DIR *all = step_namespace == 0 ? NULL : opendir("/proc");
  if (all == NULL) return -1;
  for (struct dirent *entry; (entry = readdir(all)) != NULL;) {
    int pid = atoi(entry->d_name);
    if (pid <= 0 || pid == getpid() || namespace_of(pid) != step_namespace) continue;
    if (signal == SIGKILL || parent_of(pid) == getpid()) kill(pid, signal);
  }
  closedir(all);
  return 0;
}

int proctrack_p_wait(uint64_t id) { return proctrack_p_signal(id, SIGKILL); }
