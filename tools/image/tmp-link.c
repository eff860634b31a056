/* Usage: tmp-link add|remove PATH. Adds or removes the link from a default data directory to the anonymous volume.
 *
 * /tmp has the sticky bit, so only its owner, appuser, can replace these directories, and Linux lets other users follow
 * only that owner's links. This program is therefore setuid appuser. It accepts two paths, and never deletes data.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static constexpr char VOLUME[] = "/var/lib/kafka/data";

[[nodiscard]] static bool add_link(const char *path) {
    return (rmdir(path) == 0 || errno == ENOENT) && symlink(VOLUME, path) == 0;
}

[[nodiscard]] static bool remove_link(const char *path) {
    struct stat status;
    return lstat(path, &status) == 0 && (!S_ISLNK(status.st_mode) || unlink(path) == 0);
}

int main(int count, char **words) {
    if (count != 3 || (strcmp(words[1], "add") && strcmp(words[1], "remove")) ||
        (strcmp(words[2], "/tmp/kafka-logs") && strcmp(words[2], "/tmp/kraft-combined-logs"))) {
        fputs("usage: tmp-link add|remove /tmp/kafka-logs|/tmp/kraft-combined-logs\n", stderr);
        return 2;
    }
    bool is_done = strcmp(words[1], "add") == 0 ? add_link(words[2]) : remove_link(words[2]);
    if (!is_done) {
        perror("tmp-link");
        return 1;
    }
    return 0;
}
