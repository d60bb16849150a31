package diag_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outboxgen/outboxgen/gen/diag"
)

func TestSARIFHasTheRulesThatItRefersTo(t *testing.T) {
	t.Parallel()
	broken := diag.New(diag.FieldSameType, diag.Pos{File: "my svc/outbox.yaml", Line: 12, Column: 4,
		End: 9}, "total is string")
	broken.Breaks = []string{"old readers", "source"}
	var b strings.Builder
	if err := diag.WriteSARIF(&b, diag.List{broken}); err != nil {
		t.Fatal(err)
	}
	want := `{
  "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
  "version": "2.1.0",
  "runs": [
    {
      "tool": {
        "driver": {
          "name": "outboxgen",
          "rules": [
            {
              "id": "FIELD_SAME_TYPE",
              "shortDescription": {
                "text": "a field's type must not change"
              }
            }
          ]
        }
      },
      "columnKind": "unicodeCodePoints",
      "results": [
        {
          "ruleId": "FIELD_SAME_TYPE",
          "level": "error",
          "message": {
            "text": "total is string\nbreaks: old readers, source"
          },
          "locations": [
            {
              "physicalLocation": {
                "artifactLocation": {
                  "uri": "my%20svc/outbox.yaml"
                },
                "region": {
                  "startLine": 12,
                  "startColumn": 4,
                  "endColumn": 9
                }
              }
            }
          ]
        }
      ]
    }
  ]
}
`
	if diff := cmp.Diff(want, b.String()); diff != "" {
		t.Errorf("the log differs (-want +got):\n%s", diff)
	}
}
