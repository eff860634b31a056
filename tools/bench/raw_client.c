/* A load generator that needs less CPU time than any broker: it keeps one request in flight on each connection.
 *
 * Usage: raw_client HOST PORT CONNECTIONS SECONDS ERROR_AT < FRAMES
 *
 * FRAMES are requests with their length prefixes. Connection i repeats frame i modulo their number. ERROR_AT is the
 * position of the error code in a response frame. Prints the responses, the elapsed seconds and its own CPU seconds.
 */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { MAX_CONNECTIONS = 1024, MAX_RESPONSE_BYTES = 512, TIMEOUT_MS = 60000 };

struct connection {
    int fd;
    const unsigned char *request;
    size_t received;
    unsigned char response[MAX_RESPONSE_BYTES];
};

static struct connection connections[MAX_CONNECTIONS];
static unsigned char frames[1 << 20];

static void require(int holds, const char *problem) {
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

static size_t frame_size(const unsigned char *frame) {
    uint32_t length;
    memcpy(&length, frame, 4);
    return 4 + (size_t)ntohl(length);
}

static void send_request(const struct connection *connection) {
    size_t size = frame_size(connection->request);
    require(send(connection->fd, connection->request, size, MSG_NOSIGNAL) == (ssize_t)size, "cannot send a request");
}

/* Returns whether the response is complete. */
static int receive(struct connection *connection, size_t error_at) {
    unsigned char *response = connection->response;
    ssize_t count = recv(connection->fd, response + connection->received, MAX_RESPONSE_BYTES - connection->received, 0);
    require(count > 0, "the broker closed a connection, or its response is too large");
    connection->received += count;
    if (connection->received < 4 || connection->received < frame_size(response))
        return 0;
    require(error_at + 2 <= connection->received && !response[error_at] && !response[error_at + 1],
            "the broker rejected a request");
    connection->received = 0;
    return 1;
}

int main(int argc, char **argv) {
    require(argc == 6, "usage: raw_client HOST PORT CONNECTIONS SECONDS ERROR_AT < FRAMES");
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(argv[2]))};
    require(inet_pton(AF_INET, argv[1], &address.sin_addr) == 1, "HOST must be an IPv4 address");
    int count = atoi(argv[3]), poller = epoll_create1(0), on = 1;
    require(count > 0 && count <= MAX_CONNECTIONS, "CONNECTIONS is out of range");
    size_t error_at = atoi(argv[5]), size = fread(frames, 1, sizeof frames, stdin), position = 0;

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
        int is_over = seconds_of(CLOCK_MONOTONIC) >= end;
        for (int i = 0; i < ready; i++) {
            if (!receive(events[i].data.ptr, error_at))
                continue;
            responses++;
            if (is_over)
                in_flight--;
            else
                send_request(events[i].data.ptr);
        }
    }
    printf("%ld %f %f\n", responses, seconds_of(CLOCK_MONOTONIC) - started, seconds_of(CLOCK_PROCESS_CPUTIME_ID));
    return 0;
}
