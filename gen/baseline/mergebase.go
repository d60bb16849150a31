package baseline

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/remote"
)

// sharedCommit returns the last commit that the working tree shares with the given one. It returns
// "" if that commit is unknown, as in a shallow clone.
func (b *Branch) sharedCommit(ctx context.Context, commit string) string {
	if commit == "" {
		return ""
	}
	here := remote.Repository(filepath.Dir(b.Path))
	// During a merge, the working tree already has the changes of MERGE_HEAD.
	out, err := here.Git(ctx, "merge-base", commit, "HEAD", "MERGE_HEAD")
	if err != nil {
		out, err = here.Git(ctx, "merge-base", commit, "HEAD")
	}
	if err != nil && precedesShallowHistory(ctx, here, commit) {
		return commit
	}
	return strings.TrimSpace(string(out))
}

// precedesShallowHistory reports whether a commit is a parent of one of HEAD's oldest commits in a
// shallow clone. Git's other commands hide those parents, even after they have been fetched.
func precedesShallowHistory(ctx context.Context, here remote.Repository, commit string) bool {
	oldest, _ := here.Git(ctx, "rev-list", "--max-parents=0", "HEAD") // A failure lists none.
	return slices.ContainsFunc(strings.Fields(string(oldest)), func(id string) bool {
		text, _ := here.Git(ctx, "cat-file", "commit", id)
		header, _, _ := strings.Cut(string(text), "\n\n")
		return strings.Contains(header, "\nparent "+commit+"\n")
	})
}

// mergeBaseOf returns the catalogue as it was when the branch left the baseline. If that is
// unknown, or the catalogue did not exist then, it returns the baseline itself.
func (b *Branch) mergeBaseOf(
	ctx context.Context, base *Release, against, service string,
) (*Release, error) {
	switch shared := b.sharedCommit(ctx, base.commit); shared {
	case "":
		fmt.Fprintf(b.Warnings, "outboxgen: warning: --merge-base is ignored, because no commit "+
			"is known to be shared with %q; a shallow clone needs more history\n", against)
	case base.commit:
	default:
		fork, err := b.revision(ctx, shared, path.Base(b.File), service)
		if fork != nil || err != nil {
			return fork, err
		}
	}
	return base, nil
}

// markBehind explains the changes that appear only because the baseline has gained commits since
// the branch left it. They keep their severity, because deploying the branch would make them.
func (b *Branch) markBehind(ctx context.Context, result Comparison, against string) {
	if len(result.Changes) == 0 {
		return
	}
	shared := b.sharedCommit(ctx, result.base.commit)
	if shared == "" || shared == result.base.commit {
		return
	}
	fork, err := b.revision(ctx, shared, path.Base(b.File), result.Catalogue.Service)
	if err != nil || fork == nil {
		return // The findings are still right without the explanation.
	}
	isBehind := map[string]bool{} // by the subject of a change
	next := lock.Normalise(result.Catalogue)
	for _, c := range compat.Compare(result.base.Model, next) {
		isBehind[c.Subject] = true
	}
	for _, c := range compat.Compare(fork.Model, next) {
		isBehind[c.Subject] = false
	}
	for i := range result.Changes {
		if c := &result.Changes[i]; isBehind[c.Subject] {
			c.Text += " (this branch is behind " + against + ")"
			c.Help = "merge " + against + ", or pass --merge-base to see only the branch's changes"
		}
	}
}
