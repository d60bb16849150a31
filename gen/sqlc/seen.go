package sqlc

import (
	"os"
	"path/filepath"
)

// Seen is a local cache of hashes, each covering the input and output of a sqlc run. Unlike the
// hashes in a lock, they do not come from the repository, so they can be trusted without running
// sqlc again. The zero value caches nothing.
type Seen struct{ Dir string }

// UserSeen returns the cache in the user's cache directory, or the zero value if there is none.
func UserSeen() Seen {
	cache, err := os.UserCacheDir()
	if err != nil {
		return Seen{}
	}
	return Seen{Dir: filepath.Join(cache, "outboxgen", "sqlc")}
}

// Has reports whether hash is in the cache.
func (s Seen) Has(hash string) bool {
	if s.Dir == "" {
		return false
	}
	_, err := os.Lstat(filepath.Join(s.Dir, hash))
	return err == nil
}

// Add adds hash to the cache. It ignores errors, which only cause extra sqlc runs.
func (s Seen) Add(hash string) {
	if s.Dir != "" && os.MkdirAll(s.Dir, 0o700) == nil {
		_ = os.WriteFile(filepath.Join(s.Dir, hash), nil, 0o600)
	}
}
