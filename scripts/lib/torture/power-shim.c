// Preloaded into a member. Records what each fsync makes durable: the file, its size and, for small files, which may be rewritten in place, its
// bytes. name-shim.c does the same for the names in a folder. After a kill, power.ts takes away everything that was not synced.
// POWER_SHIM_FAIL names a file that says what fails with EIO: "sync", "write", or nothing. With "slow" a sync takes 2 s, and
// with "hang" it waits until the file says something else.
// POWER_SHIM_KILL_AFTER=N kills the process at its Nth sync or change of a name.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "power-shim.h"

constexpr size_t small_file = 16'384;

struct record {
  struct identity file;
  uint64_t size, content;
  unsigned char bytes[small_file];
};

static int journal() {
  static int fd = -1;
  const char *path = getenv("POWER_SHIM_JOURNAL");
  if (fd < 0 && path != nullptr) fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  return fd;
}

// Only writes and syncs of regular files fail: reads go on, and so does the log on standard output.
static bool fails(int fd, const char *what) {
  const char *path = getenv("POWER_SHIM_FAIL");
  struct stat about;
  if (path == nullptr || fstat(fd, &about) != 0 || S_ISREG(about.st_mode) == 0) return false;
  int file = open(path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return false;
  char text[16] = {};
  ssize_t got = read(file, text, sizeof text - 1);
  close(file);
  return got > 0 && strcmp(text, what) == 0;
}

static void note(struct record *note) {
  if (journal() < 0) return;
  size_t length = 5 * sizeof(uint64_t) + (note->content ? (size_t)note->size : 0);
  // Not with write() below, which may be told to fail.
  if (syscall(SYS_write, journal(), note, length) != (ssize_t)length) abort();
  counted();
}

void counted() {
  static atomic_int count = 0;
  const char *last = getenv("POWER_SHIM_KILL_AFTER");
  if (last != nullptr && atomic_fetch_add(&count, 1) + 1 >= atoi(last)) kill(getpid(), SIGKILL);
}

static int synced(int fd, const char *name) {
  if (fails(fd, "slow")) sleep(2);
  while (fails(fd, "hang")) usleep(50'000);
  if (fails(fd, "sync")) {
    errno = EIO;
    return -1;
  }
  struct statx about;
  struct record record;
  bool is_known = statx(fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS | STATX_BTIME, &about) == 0;
  bool is_file = is_known && S_ISREG(about.stx_mode), is_folder = is_known && S_ISDIR(about.stx_mode);
  // Read before the sync: what is written while it runs may not be durable.
  off_t names = is_folder ? names_noted() : 0;
  record.file = (struct identity){about.stx_ino, (uint64_t)about.stx_btime.tv_sec, about.stx_btime.tv_nsec};
  record.size = about.stx_size;
  record.content = is_file && about.stx_size <= small_file &&
                   pread(fd, record.bytes, (size_t)about.stx_size, 0) == (ssize_t)about.stx_size;
  auto real = (typeof(&fsync))dlsym(RTLD_NEXT, name);
  int result = real(fd);
  if (result == 0 && is_file) note(&record);
  if (result == 0 && is_folder) names_synced(&record.file, names);
  return result;
}

int fsync(int fd) { return synced(fd, "fsync"); }
int fdatasync(int fd) { return synced(fd, "fdatasync"); }

ssize_t write(int fd, const void *bytes, size_t length) {
  static typeof(&write) real = nullptr;
  if (real == nullptr) real = (typeof(real))dlsym(RTLD_NEXT, "write");
  if (!fails(fd, "write")) return real(fd, bytes, length);
  errno = EIO;
  return -1;
}

static ssize_t written_at(int fd, const void *bytes, size_t length, off_t position) {
  static typeof(&pwrite64) real = nullptr;
  if (real == nullptr) real = (typeof(real))dlsym(RTLD_NEXT, "pwrite64");
  if (!fails(fd, "write")) return real(fd, bytes, length, position);
  errno = EIO;
  return -1;
}

ssize_t pwrite(int fd, const void *bytes, size_t length, off_t position) {
  return written_at(fd, bytes, length, position);
}

ssize_t pwrite64(int fd, const void *bytes, size_t length, off_t position) {
  return written_at(fd, bytes, length, position);
}
