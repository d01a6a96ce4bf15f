// A WASI program that checks /tmp through the C library, and then copies stdin to stdout. With an argument, it fills /tmp.
#undef NDEBUG
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

// More entries than fit into the buffer of readdir.
enum { FILES = 300 };

static void write_text(const char *path, const char *mode, const char *text) {
    FILE *file = fopen(path, mode);
    assert(file && fputs(text, file) >= 0 && fclose(file) == 0);
}

static void change_one_file(void) {
    write_text("/tmp/a", "wx", "replaced");
    write_text("/tmp/a", "w", "ab");
    write_text("/tmp/a", "a", "cd");
    assert(!fopen("/tmp/a", "wx") && errno == EEXIST);
    assert(!fopen("/tmp/../a", "w") && errno == EROFS);
    assert(write(open("/tmp/a", O_RDONLY), "x", 1) == -1 && errno == EBADF);

    int file = open("/tmp/a", O_RDWR);
    struct stat by_name, by_descriptor;
    const struct timespec times[] = {{.tv_sec = 7}, {.tv_sec = 7}};
    assert(rename("/tmp/a", "/tmp/b") == 0 && utimensat(AT_FDCWD, "/tmp/b", times, 0) == 0);
    assert(stat("/tmp/b", &by_name) == 0 && fstat(file, &by_descriptor) == 0);
    assert(by_name.st_ino == by_descriptor.st_ino && by_name.st_size == 4 && by_name.st_mtime == 7);

    char content[16];
    assert(unlink("/tmp/b") == 0 && access("/tmp/b", F_OK) == -1);
    assert(pwrite(file, "fgh", 3, 5) == 3 && write(file, "A", 1) == 1 && ftruncate(file, 7) == 0 && fsync(file) == 0);
    assert(lseek(file, -7, SEEK_END) == 0 && read(file, content, sizeof content) == 7);
    assert(memcmp(content, "Abcd\0fg", 7) == 0);
}

static void remove_while_listing(void) {
    assert(mkdir("/tmp/old", 0700) == 0);
    for (int number = 0; number < FILES; number++) {
        char path[32];
        snprintf(path, sizeof path, "/tmp/old/%d", number);
        write_text(path, "w", "");
    }
    assert(rename("/tmp/old", "/tmp/new") == 0);
    assert(rmdir("/tmp/new") == -1 && errno == ENOTEMPTY);

    DIR *directory = opendir("/tmp/new");
    for (struct dirent *entry; (entry = readdir(directory));) {
        assert(entry->d_type == DT_DIR || unlinkat(dirfd(directory), entry->d_name, 0) == 0);
    }
    assert(rmdir("/tmp/new") == 0);
}

static int fill(void) {
    int file = open("/tmp/large", O_WRONLY | O_CREAT, 0600);
    lseek(file, 1 << 30, SEEK_SET);
    write(file, "x", 1);
    perror("write");
    return 1;
}

int main(int count, char **arguments) {
    if (count > 1) {
        return fill();
    }

    // This fails if an earlier run has left its files behind.
    write_text("/tmp/once", "wx", "");
    assert(access("/tmp", W_OK) == 0 && access("/usr/share/zoneinfo/Asia/Tokyo", R_OK) == 0);
    change_one_file();
    remove_while_listing();

    for (int byte; (byte = getchar()) != EOF;) {
        putchar(byte);
    }
}
