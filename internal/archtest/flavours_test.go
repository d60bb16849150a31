package archtest

import (
	"io/fs"
	"regexp"
	"testing"
)

var (
	hasServersTag = regexp.MustCompile(`(?m)^//go:build (.* )?servers\b`)

	// choosesFlavour matches code that asks for a server of one flavour, or for all flavours.
	choosesFlavour = regexp.MustCompile(
		`(mysqlenv\.Shared\(\w+,|Flavour:) *mysqlenv\.(MariaDB|MySQL)\b|mysqlenv\.Flavours\b`)
)

// make test provides either MariaDB or MySQL, depending on the machine. A test that needs one of
// them in particular would pass in CI, and fail on a contributor's machine.
func TestOnlyServerTestsChooseAFlavourOfMySQL(t *testing.T) {
	found := false
	for _, file := range findFiles(t, `_test\.go$`) {
		text, err := fs.ReadFile(repositoryFS, file)
		if err != nil {
			t.Fatal(err)
		}

		choice := choosesFlavour.Find(text)
		if choice == nil {
			continue
		}
		found = true
		if !hasServersTag.Match(text) {
			t.Errorf("%s has %q, so it needs the tag servers", file, choice)
		}
	}
	if !found {
		t.Error("no test chooses a flavour; update the pattern")
	}
}
