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

static int add(const char *path) {
    return (rmdir(path) && errno != ENOENT) || symlink("/var/lib/kafka/data", path);
}

static int remove_link(const char *path) {
    struct stat status;
    return lstat(path, &status) || (S_ISLNK(status.st_mode) && unlink(path));
}

int main(int count, char **words) {
    if (count != 3 || (strcmp(words[1], "add") && strcmp(words[1], "remove")) ||
        (strcmp(words[2], "/tmp/kafka-logs") && strcmp(words[2], "/tmp/kraft-combined-logs"))) {
        fputs("usage: tmp-link add|remove /tmp/kafka-logs|/tmp/kraft-combined-logs\n", stderr);
        return 2;
    }
    if (strcmp(words[1], "add") ? remove_link(words[2]) : add(words[2])) {
        perror("tmp-link");
        return 1;
    }
    return 0;
}
