// bin/quorumd and bin/quorumctl of the tarball and of the .deb.
//
// A program can name its loader only by an absolute path, and it needs the loader that belongs to
// its libc. So this static program finds its own folder, and starts the loader that was shipped.
// The loader is libexec/NAME, because the kernel names a process after the file that it executes.
// The program itself is libexec/NAME.bin.

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

static int Fail(const char* path) {
  fprintf(stderr,
          "cannot start %s: %s. The program needs the folders lib and libexec beside its folder "
          "bin, so link to it instead of copying it.\n",
          path, strerror(errno));
  return 127;  // As a shell says that a command is missing.
}

int main(int argc, char** argv) {
  // Unlike argv[0], this is always the path of the file. Unlike /proc/self/exe, it needs no mount.
  const char* called = (const char*)getauxval(AT_EXECFN);
  char folder[PATH_MAX];
  if (realpath(called, folder) == NULL) return Fail(called);
  char* name = strrchr(folder, '/');
  *name++ = '\0';

  char loader[2 * PATH_MAX];
  char program[3 * PATH_MAX];
  snprintf(loader, sizeof loader, "%s/../libexec/%s", folder, name);
  snprintf(program, sizeof program, "%s.bin", loader);

  // The loader splits the list at colons before it expands $ORIGIN, so the folder may have some.
  char* first[] = {name, "--library-path", "$ORIGIN/../lib", program};
  const size_t count = sizeof first / sizeof first[0];
  char** arguments = calloc(count + (size_t)argc + 1, sizeof(char*));
  if (arguments == NULL) return Fail(program);
  memcpy(arguments, first, sizeof first);
  for (int index = 1; index < argc; ++index) arguments[count + (size_t)index - 1] = argv[index];
  execv(loader, arguments);
  return Fail(loader);
}
