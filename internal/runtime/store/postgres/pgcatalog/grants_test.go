package pgcatalog

import (
	"os"
	"strings"
	"testing"
)

func TestManualListsTheGrantsThatVerifyChecks(t *testing.T) {
	manual, err := os.ReadFile("../../../../../docs/reference/rights.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, role := range requiredGrants {
		var clauses []string
		for _, g := range role.grants {
			privileges := "`" + g.privileges + "`"
			if g.privileges == allPrivileges {
				privileges = "All"
			}
			objects := "`" + strings.ReplaceAll(g.objects, " ", "`, `") + "`"
			clause := privileges + " on " + objects + " " + string(g.when)
			clauses = append(clauses, strings.TrimSpace(clause))
		}

		row := "| " + role.role + " | " + strings.Join(clauses, "; ") + " |\n"
		if !strings.Contains(string(manual), row) {
			t.Errorf("the table of rights lacks this row:\n%s", row)
		}
	}
}
