package sqlc

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
)

// checkVersion refuses a sqlc older than TestedVersion. It accepts a build without a version.
func (c Command) checkVersion(ctx context.Context) error {
	out, err := c.run(ctx, "version")
	if err != nil {
		return err
	}
	version, ok := parseVersion(out)
	oldest, _ := parseVersion(TestedVersion)
	if ok && slices.Compare(version, oldest) < 0 {
		return fmt.Errorf("sqlc: %q is version %d.%d.%d, which is older than %s: run %s",
			c, version[0], version[1], version[2], TestedVersion, installCommand)
	}
	return nil
}

var versionPattern = regexp.MustCompile(`^v?(\d+)\.(\d+)\.(\d+)`)

func parseVersion(s string) ([]int, bool) {
	m := versionPattern.FindStringSubmatch(s)
	if m == nil {
		return nil, false
	}
	version := make([]int, 3)
	for i := range version {
		n, err := strconv.Atoi(m[i+1])
		if err != nil {
			return nil, false
		}
		version[i] = n
	}
	return version, true
}
