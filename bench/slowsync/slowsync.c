/* When preloaded into a server, this library adds a millisecond to each file
 * flush, as a network volume does. It changes nothing else. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <time.h>

static void pause_ms(void) {
  struct timespec t = {0, 1000000};
  nanosleep(&t, 0);
}

int fdatasync(int fd) {
  static int (*real)(int);
  if (!real) real = (int (*)(int))dlsym(RTLD_NEXT, "fdatasync");
  pause_ms();
  return real(fd);
}

int fsync(int fd) {
  static int (*real)(int);
  if (!real) real = (int (*)(int))dlsym(RTLD_NEXT, "fsync");
  pause_ms();
  return real(fd);
}
