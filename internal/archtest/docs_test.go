package archtest

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	repositoryFS = os.DirFS("../..")

	codeBlock   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan    = regexp.MustCompile("`[^`]*`")
	linkTarget  = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.+)$`)
	punctuation = regexp.MustCompile(`[^\pL\pN_ -]`)

	citedTest    = regexp.MustCompile("`(?:\\w+\\.)?((?:Test|Fuzz)\\w+)")
	citedCase    = regexp.MustCompile(`: \*([^*]+)\*`)
	citedScript  = regexp.MustCompile(`script \*([^*]+)\*`)
	declaredTest = regexp.MustCompile(`^func (\w+)`)
)

func TestMarkdownLinksResolve(t *testing.T) {
	checked := 0
	for _, page := range findFiles(t, `\.md$`) {
		text := codeSpan.ReplaceAllString(readProse(t, page), "")
		for _, link := range captures(linkTarget, text) {
			if !strings.Contains(link, ":") {
				checkLink(t, page, link)
				checked++
			}
		}
	}
	if checked == 0 {
		t.Error("found no relative links")
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	const index = "docs/README.md"
	listed := map[string]bool{index: true}
	for _, link := range captures(linkTarget, readProse(t, index)) {
		file, _, _ := strings.Cut(link, "#")
		listed[path.Join("docs", file)] = true
	}

	pages := findFiles(t, `^docs/.*\.md$`)
	if len(pages) == 0 {
		t.Error("found no pages")
	}
	for _, page := range pages {
		if !listed[page] {
			t.Errorf("%s has no link to %s", index, page)
		}
	}
}

// Users need nothing from docs/internals, which is outside the compatibility promise.
func TestUserPagesDoNotLinkToInternals(t *testing.T) {
	for _, page := range findFiles(t, `^docs/.*\.md$`) {
		if page == "docs/README.md" || strings.HasPrefix(page, "docs/internals/") {
			continue
		}
		for _, link := range captures(linkTarget, readProse(t, page)) {
			if strings.Contains(link, "internals/") {
				t.Errorf("%s links to %s; give the fact in a guide or the reference", page, link)
			}
		}
	}
}

func TestTestingPageCitesExistingTests(t *testing.T) {
	const file = "docs/internals/testing.md"
	page := readProse(t, file)
	check := func(cited *regexp.Regexp, exists func(name string) bool) {
		names := captures(cited, page)
		if len(names) == 0 {
			t.Errorf("%s has no match for %s", file, cited)
		}
		for _, name := range names {
			if !exists(name) {
				t.Errorf("%s cites %q, which does not exist", file, name)
			}
		}
	}

	var tests []string
	for line := range strings.Lines(readFiles(t, `_test\.go$|/(outboxtest|storesuite)/.*\.go$`)) {
		tests = append(tests, captures(declaredTest, line)...)
	}
	check(citedTest, func(name string) bool { return slices.Contains(tests, name) })

	suites := readFiles(t, `/(outboxtest/conformance|storesuite)/.*\.go$`)
	check(citedCase, func(name string) bool { return strings.Contains(suites, `"`+name+`"`) })

	scripts := strings.Join(findFiles(t, `\.txtar$`), "\n")
	check(citedScript, func(name string) bool {
		return strings.Contains(scripts, "/"+name+".txtar")
	})
}

// checkLink checks that a relative link names an existing file and, in Markdown, a heading.
func checkLink(t *testing.T, page, link string) {
	t.Helper()
	file, anchor, _ := strings.Cut(link, "#")
	target := page
	if file != "" {
		target = path.Join(path.Dir(page), file)
	}
	if _, err := fs.Stat(repositoryFS, target); err != nil {
		t.Errorf("%s: link %s: %v", page, link, err)
		return
	}
	if anchor == "" || path.Ext(target) != ".md" {
		return
	}
	for _, title := range captures(heading, readProse(t, target)) {
		words := punctuation.ReplaceAllString(strings.ToLower(title), "")
		if strings.ReplaceAll(words, " ", "-") == anchor {
			return
		}
	}
	t.Errorf("%s: link %s: no such heading", page, link)
}

// readProse returns a Markdown page without its fenced code blocks.
func readProse(t *testing.T, page string) string {
	t.Helper()
	text, err := fs.ReadFile(repositoryFS, page)
	if err != nil {
		t.Fatal(err)
	}
	return codeBlock.ReplaceAllString(string(text), "")
}

// captures returns the first group of every match.
func captures(re *regexp.Regexp, text string) (found []string) {
	for _, match := range re.FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return found
}
