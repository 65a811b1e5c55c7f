// The CPU time of the busiest thread during a load. When it is close to the time of the load, no broker can make the client faster.
#include "load.h"
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>

#define THREADS_MAX 64

typedef struct {
  int id;
  double seconds;
} thread_time;

static thread_time before[THREADS_MAX];
static int before_count;
static double busiest;

static int read_threads(thread_time *times) {
  int count = 0;
  DIR *threads = opendir("/proc/self/task");
  if (threads == NULL) return 0;
  for (struct dirent *thread; count < THREADS_MAX && (thread = readdir(threads)) != NULL;) {
    char path[64];
    int id = atoi(thread->d_name);
    snprintf(path, sizeof path, "/proc/self/task/%d/schedstat", id);
    FILE *file = fopen(path, "r");
    if (file == NULL) continue;
    double nanoseconds;
    if (fscanf(file, "%lf", &nanoseconds) == 1) times[count++] = (thread_time){id, nanoseconds / 1e9};
    fclose(file);
  }
  closedir(threads);
  return count;
}

void rdbench_threads_begin(void) { before_count = read_threads(before); }

void rdbench_threads_end(void) {
  thread_time after[THREADS_MAX];
  for (int i = read_threads(after) - 1; i >= 0; i--) {
    for (int j = 0; j < before_count; j++)
      if (before[j].id == after[i].id) after[i].seconds -= before[j].seconds;
    if (after[i].seconds > busiest) busiest = after[i].seconds;
  }
}

double rdbench_busiest_thread_seconds(void) { return busiest; }
