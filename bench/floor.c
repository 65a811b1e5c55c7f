// The least that any broker needs on this machine: floor FILE MEGABYTES appends that much from a loopback socket to FILE, and sends it back with
// sendfile. It prints the user and kernel seconds of both. The peer is a child process, whose time does not count.
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <unistd.h>

static char buffer[1 << 20];

static long must(long result) {
  if (result > 0) return result;
  perror("floor");
  exit(1);
}

static long part(long left) { return left < (long)sizeof buffer ? left : (long)sizeof buffer; }

static void print_times(void) {
  struct rusage used;
  getrusage(RUSAGE_SELF, &used);
  printf("%f %f ", used.ru_utime.tv_sec + used.ru_utime.tv_usec / 1e6, used.ru_stime.tv_sec + used.ru_stime.tv_usec / 1e6);
}

int main(int count, char **arguments) {
  if (count != 3) return 2;
  long bytes = atof(arguments[2]) * 1e6;
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t size = sizeof address;
  int listener = must(socket(AF_INET, SOCK_STREAM, 0));
  // On loopback the pacing of BBR would triple the cost of sendfile.
  setsockopt(listener, IPPROTO_TCP, TCP_CONGESTION, "reno", 4);
  must(!bind(listener, (void *)&address, size) && !listen(listener, 1) && !getsockname(listener, (void *)&address, &size));
  if (fork() == 0) {
    int peer = must(socket(AF_INET, SOCK_STREAM, 0));
    must(!connect(peer, (void *)&address, size));
    for (long left = bytes; left > 0;) left -= must(write(peer, buffer, part(left)));
    while (read(peer, buffer, sizeof buffer) > 0) continue;
    return 0;
  }
  int peer = must(accept(listener, NULL, NULL)), file = must(open(arguments[1], O_RDWR | O_CREAT | O_EXCL, 0600));
  unlink(arguments[1]);
  print_times();
  for (long left = bytes; left > 0;) left -= must(write(file, buffer, must(read(peer, buffer, part(left)))));
  print_times();
  for (off_t position = 0; position < bytes;) must(sendfile(peer, file, &position, part(bytes - position)));
  print_times();
}
