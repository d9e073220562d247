// Shared by the two halves of the preloaded library: power-shim.c records syncs of files, name-shim.c changes of names.

#include <stdint.h>
#include <sys/types.h>

/** Identifies a file or folder whatever its name is. Inode numbers are used again, but then the time of birth differs. */
struct identity {
  uint64_t inode, birth_s, birth_ns;
};

/** The length of the journal of names. A change is recorded before it is made. */
off_t names_noted();

/** The changes of names in this folder that were recorded before `end` are durable now. */
void names_synced(const struct identity *folder, off_t end);

/** Call this after each record. */
void counted();
