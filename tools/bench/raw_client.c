/* A load generator that needs less CPU time than any broker: it keeps one request in flight on each connection.
 *
 * Usage: raw_client HOST PORT CONNECTIONS SECONDS BATCH_AT ERROR_AT... < FRAMES
 *
 * FRAMES are requests with their length prefixes. Connection i repeats frame i modulo their number. Unless BATCH_AT is
 * 0, it is the position of a batch with one record in each frame, whose sequence increases with each request. Each
 * connection then needs its own frame. Each ERROR_AT is the position of an error code in a response frame.
 * Prints the responses, the elapsed seconds and its own CPU seconds.
 */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

constexpr int MAX_CONNECTIONS = 1024;
constexpr size_t MAX_RESPONSE_BYTES = 512;
constexpr int MAX_ERRORS = 8;
constexpr int TIMEOUT_MS = 60'000;
enum { LENGTH_AT = 8, CRC_AT = 17, ATTRIBUTES_AT = 21, SEQUENCE_AT = 53 }; /* positions in a batch */

struct connection {
    int fd;
    unsigned char *request;
    size_t received;
    unsigned char response[MAX_RESPONSE_BYTES];
};

static struct connection connections[MAX_CONNECTIONS];
static unsigned char frames[1 << 20];
static size_t errors_at[MAX_ERRORS];
static int error_count;
static uint32_t crc_table[256];

static void require(bool holds, const char *problem) {
    if (!holds) {
        fprintf(stderr, "%s\n", problem);
        exit(1);
    }
}

static double seconds_of(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec + now.tv_nsec / 1e9;
}

static uint32_t read_uint32(const unsigned char *source) {
    uint32_t value;
    memcpy(&value, source, 4);
    return ntohl(value);
}

static void write_uint32(unsigned char *target, uint32_t value) {
    value = htonl(value);
    memcpy(target, &value, 4);
}

static size_t frame_size(const unsigned char *frame) {
    return 4 + (size_t)read_uint32(frame);
}

static void fill_crc_table() {
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t crc = byte;
        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? 0x82F63B78 : 0); /* CRC-32C */
        crc_table[byte] = crc;
    }
}

static void increase_sequence(unsigned char *batch) {
    write_uint32(batch + SEQUENCE_AT, read_uint32(batch + SEQUENCE_AT) + 1);
    uint32_t crc = ~0u;
    for (size_t i = ATTRIBUTES_AT, end = LENGTH_AT + frame_size(batch + LENGTH_AT); i < end; i++)
        crc = crc >> 8 ^ crc_table[(crc ^ batch[i]) & 0xFF];
    write_uint32(batch + CRC_AT, ~crc);
}

static void send_request(const struct connection *connection) {
    size_t size = frame_size(connection->request);
    require(send(connection->fd, connection->request, size, MSG_NOSIGNAL) == (ssize_t)size, "cannot send a request");
}

/* Returns whether the response is complete. */
[[nodiscard]] static bool receive(struct connection *connection) {
    unsigned char *response = connection->response;
    ssize_t count = recv(connection->fd, response + connection->received, MAX_RESPONSE_BYTES - connection->received, 0);
    require(count > 0, "the broker closed a connection, or its response is too large");
    connection->received += count;
    if (connection->received < 4 || connection->received < frame_size(response))
        return false;
    for (int i = 0; i < error_count; i++)
        require(errors_at[i] + 2 <= connection->received && !response[errors_at[i]] && !response[errors_at[i] + 1],
                "the broker rejected a request");
    connection->received = 0;
    return true;
}

int main(int argc, char **argv) {
    error_count = argc - 6;
    require(error_count > 0 && error_count <= MAX_ERRORS,
            "usage: raw_client HOST PORT CONNECTIONS SECONDS BATCH_AT ERROR_AT... < FRAMES");
    for (int i = 0; i < error_count; i++)
        errors_at[i] = atoi(argv[6 + i]);
    fill_crc_table();
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(argv[2]))};
    require(inet_pton(AF_INET, argv[1], &address.sin_addr) == 1, "HOST must be an IPv4 address");
    int count = atoi(argv[3]), poller = epoll_create1(0), on = 1;
    require(count > 0 && count <= MAX_CONNECTIONS, "CONNECTIONS is out of range");
    size_t batch_at = atoi(argv[5]), size = fread(frames, 1, sizeof frames, stdin), position = 0;

    for (int i = 0; i < count; i++) {
        struct connection *connection = &connections[i];
        require(position + 4 <= size && position + frame_size(frames + position) <= size, "a frame is incomplete");
        connection->request = frames + position;
        position = (position + frame_size(connection->request)) % size;
        connection->fd = socket(AF_INET, SOCK_STREAM, 0);
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};
        require(!connect(connection->fd, (struct sockaddr *)&address, sizeof address) &&
                    !setsockopt(connection->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) &&
                    !epoll_ctl(poller, EPOLL_CTL_ADD, connection->fd, &event),
                "cannot connect to the broker");
    }

    double started = seconds_of(CLOCK_MONOTONIC), end = started + atof(argv[4]);
    long responses = 0;
    for (int i = 0; i < count; i++)
        send_request(&connections[i]);
    for (int in_flight = count; in_flight;) {
        struct epoll_event events[MAX_CONNECTIONS];
        int ready = epoll_wait(poller, events, count, TIMEOUT_MS);
        require(ready != 0, "the broker does not respond");
        bool is_over = seconds_of(CLOCK_MONOTONIC) >= end;
        for (int i = 0; i < ready; i++) {
            struct connection *connection = events[i].data.ptr;
            if (!receive(connection))
                continue;
            responses++;
            if (is_over) {
                in_flight--;
                continue;
            }
            if (batch_at)
                increase_sequence(connection->request + batch_at);
            send_request(connection);
        }
    }
    printf("%ld %f %f\n", responses, seconds_of(CLOCK_MONOTONIC) - started, seconds_of(CLOCK_PROCESS_CPUTIME_ID));
    return 0;
}
