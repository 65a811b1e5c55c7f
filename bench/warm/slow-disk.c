// A slow disk for one process, loaded with LD_PRELOAD. Each sync takes 5 ms more. Positional writes take 5 µs more for
// each KB, as when the kernel throttles a process that dirties pages faster than the disk accepts them.
#define _GNU_SOURCE
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { SYNC_US = 5000, BYTES_PER_US = 200, PAUSE_US_MIN = 100 };

// Short pauses are added up, because a sleep is not precise enough for them.
static ssize_t throttle(int fd, ssize_t bytes) {
  static __thread long owed_bytes;
  if (bytes > 0 && (fcntl(fd, F_GETFL) & O_DSYNC)) usleep(SYNC_US);
  if (bytes > 0) owed_bytes += bytes;
  if (owed_bytes < PAUSE_US_MIN * BYTES_PER_US) return bytes;
  usleep(owed_bytes / BYTES_PER_US);
  owed_bytes = 0;
  return bytes;
}

ssize_t pwrite64(int fd, const void *bytes, size_t length, off64_t position) {
  return throttle(fd, syscall(SYS_pwrite64, fd, bytes, length, position));
}

ssize_t pwritev(int fd, const struct iovec *buffers, int count, off_t position) {
  return throttle(fd, syscall(SYS_pwritev, fd, buffers, count, position, 0));
}

ssize_t pwritev64(int, const struct iovec *, int, off64_t) __attribute__((alias("pwritev")));

int fdatasync(int fd) {
  usleep(SYNC_US);
  return syscall(SYS_fdatasync, fd);
}
