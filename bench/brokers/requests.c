// A producer that costs almost nothing, so that a broker is the limit even on two cores.
//
// requests [-t] [-b TOPIC] TOPIC RECORDS VALUE_BYTES CONNECTIONS REQUESTS PORT...
//
// It sends Produce requests with acks=all and one batch each to 127.0.0.1, five in flight on a connection, and prints
// their seconds. Each PORT is the leader of one partition, in their order. Any error code
// ends it. -t uses TLS. -b adds a bystander, which sends single records to the first port; its waits in ms follow.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

enum { IN_FLIGHT = 5, CONNECTIONS_MAX = 128, WAITS_MAX = 100000, PAUSE_US = 1000 };
struct producer {
  int fd;
  SSL *tls;
  uint8_t *frame, input[4096];
  long frame_bytes, filled, error_at;
};
static SSL_CTX *context;
static uint8_t *at;
static double waits_ms[WAITS_MAX];
static _Atomic int wait_count, is_over;

static void die(const char *why) {
  fprintf(stderr, "%s\n", why);
  exit(1);
}

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static void put(int bytes, int64_t value) { while (bytes--) *at++ = value >> (8 * bytes); }
static void patch(uint8_t *where, uint32_t value) { memcpy(where, &(uint32_t){htonl(value)}, 4); }
static int varint_bytes(int value) { return value < 64 ? 1 : value < 8192 ? 2 : 3; }

static void varint(int value) {
  unsigned rest = (unsigned)value << 1 ^ value >> 31;
  for (; rest > 127; rest >>= 7) *at++ = rest | 128;
  *at++ = rest;
}

static uint32_t crc32c(uint8_t *from, uint8_t *to) {
  uint32_t crc = ~0u;
  while (from < to) {
    crc ^= *from++;
    for (int bit = 0; bit < 8; bit++) crc = crc >> 1 ^ (0x82f63b78 & -(crc & 1));
  }
  return ~crc;
}

static void encode(struct producer *producer, const char *topic, int partition, int records, int value_bytes) {
  at = producer->frame = malloc(1024 + records * (value_bytes + 16));
  put(4, 0); put(2, 0); put(2, 7); put(4, 0); put(2, -1); // size, Produce v7, correlation id, no client id
  put(2, -1); put(2, -1); put(4, 30000); // no transactional id, acks, timeout
  put(4, 1); put(2, strlen(topic));
  at = (uint8_t *)stpcpy((char *)at, topic);
  put(4, 1); put(4, partition); put(4, 0);
  uint8_t *batch = at;
  int64_t ms = time(0) * 1000LL;
  put(8, 0); put(4, 0); put(4, -1); put(1, 2); put(4, 0); put(2, 0); // offset, size, epoch, magic, CRC, attributes
  put(4, records - 1); put(8, ms); put(8, ms); put(8, -1); put(2, -1); put(4, -1); put(4, records);
  for (int index = 0; index < records; index++) {
    varint(4 + varint_bytes(index) + varint_bytes(value_bytes) + value_bytes);
    put(1, 0); varint(0); varint(index); varint(-1); varint(value_bytes);
    for (int i = 0; i < value_bytes; i++) *at++ = rand();
    varint(0);
  }
  producer->frame_bytes = at - producer->frame;
  producer->error_at = 22 + strlen(topic);
  patch(batch + 8, at - batch - 12);
  patch(batch + 17, crc32c(batch + 21, at));
  patch(batch - 4, at - batch);
  patch(producer->frame, producer->frame_bytes - 4);
}

static void dial(struct producer *producer, const char *port) {
  struct sockaddr_in address = {AF_INET, htons(atoi(port)), {htonl(INADDR_LOOPBACK)}};
  int fd = producer->fd = socket(AF_INET, SOCK_STREAM, 0);
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  if (connect(fd, (void *)&address, sizeof address)) die("no connection");
  if (!context) return;
  SSL *tls = producer->tls = SSL_new(context);
  if (!SSL_set_fd(tls, fd) || SSL_connect(tls) != 1) die("no handshake");
  // A session ticket makes the socket readable without a response.
  SSL_clear_mode(tls, SSL_MODE_AUTO_RETRY);
}

static void request(struct producer *p) {
  long sent = p->tls ? SSL_write(p->tls, p->frame, p->frame_bytes) : write(p->fd, p->frame, p->frame_bytes);
  if (sent != p->frame_bytes) die("short write");
}

// Reads once, and returns the number of complete responses.
static int responses(struct producer *p) {
  long room = sizeof p->input - p->filled, response_bytes = p->error_at + 30, count = 0;
  long got = p->tls ? SSL_read(p->tls, p->input + p->filled, room) : read(p->fd, p->input + p->filled, room);
  if (got <= 0 && p->tls && SSL_get_error(p->tls, got) == SSL_ERROR_WANT_READ) return 0;
  if (got <= 0) die("closed");
  for (p->filled += got; p->filled >= response_bytes; count++) {
    if (p->input[p->error_at] | p->input[p->error_at + 1]) die("the response has an error code");
    memmove(p->input, p->input + response_bytes, p->filled -= response_bytes);
  }
  return count;
}

static double round_trip_ms(struct producer *producer) {
  double start = now();
  request(producer);
  while (!responses(producer)) continue;
  return 1000 * (now() - start);
}

static void *stand_by(void *producer) {
  for (; !is_over && wait_count < WAITS_MAX; usleep(PAUSE_US)) waits_ms[wait_count++] = round_trip_ms(producer);
  return NULL;
}

int main(int argc, char **argv) {
  static struct producer producers[CONNECTIONS_MAX], bystander;
  static struct pollfd sockets[CONNECTIONS_MAX];
  for (int option; (option = getopt(argc, argv, "tb:")) != -1;)
    if (option == 't') context = SSL_CTX_new(TLS_client_method());
    else if (option == 'b') encode(&bystander, optarg, 0, 1, 100);
    else return 2;
  int partitions = argc - optind - 5;
  if (partitions < 1) die("usage: requests [-t] [-b TOPIC] TOPIC RECORDS VALUE_BYTES CONNECTIONS REQUESTS PORT...");
  char **words = argv + optind, **ports = words + 5;
  long count = atol(words[3]), total = atol(words[4]), sent = 0, answered = 0;
  if (count > CONNECTIONS_MAX) die("too many connections");
  for (int c = 0; c < count; c++) {
    encode(&producers[c], words[0], c % partitions, atoi(words[1]), atoi(words[2]));
    dial(&producers[c], ports[c % partitions]);
    sockets[c] = (struct pollfd){producers[c].fd, POLLIN};
  }
  pthread_t thread;
  if (bystander.frame) {
    dial(&bystander, ports[0]);
    round_trip_ms(&bystander);
    if (pthread_create(&thread, NULL, stand_by, &bystander)) die("no thread");
  }
  double start = now();
  for (; sent < total && sent < count * IN_FLIGHT; sent++) request(&producers[sent % count]);
  while (answered < total) {
    if (poll(sockets, count, 60000) <= 0) die("no response");
    for (int c = 0; c < count; c++)
      for (int due = sockets[c].revents ? responses(&producers[c]) : 0; due > 0; due--, answered++)
        if (sent++ < total) request(&producers[c]);
  }
  printf("%f", now() - start);
  is_over = 1;
  if (bystander.frame) pthread_join(thread, NULL);
  for (int index = 0; index < wait_count; index++) printf(" %.3f", waits_ms[index]);
}
