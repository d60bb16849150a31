// Command share copies the files that several stores have in common. Its parent package explains
// why, and is its working directory.
package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
)

// shares lists the files to copy, and the packages that get them.
var shares = []struct {
	from, prefix string
	to           []string
}{
	{"postgres", "shared_", []string{"mysql", "sqlite"}},
	{"sqlite", "portable_", []string{"mysql"}},
}

const copySuffix = ".gen.go"

func main() {
	if err := replaceCopies(); err != nil {
		log.Fatal(err)
	}
}

func replaceCopies() error {
	copies, err := copiesIn(".")
	if err != nil {
		return err
	}

	old, _ := filepath.Glob("*/*" + copySuffix) // the pattern is valid
	for _, name := range old {
		if err := os.Remove(name); err != nil {
			return err
		}
	}
	for name, text := range copies {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// copiesIn returns the text that each copy below dir should have, by its path.
func copiesIn(dir string) (map[string]string, error) {
	copies := map[string]string{}
	for _, share := range shares {
		sources, _ := filepath.Glob(filepath.Join(dir, share.from, share.prefix+"*.go"))
		for _, source := range sources {
			text, err := os.ReadFile(source)
			if err != nil {
				return nil, err
			}

			name := filepath.Base(source)
			for _, to := range share.to {
				target := filepath.Join(dir, to, strings.TrimSuffix(name, ".go")+copySuffix)
				copies[target] = convert(string(text), name, share.from, to)
			}
		}
	}
	return copies, nil
}

// convert moves a file's text to another package, and to the queries of that package's engine.
func convert(text, name, from, to string) string {
	header := fmt.Sprintf("// Code generated from ../%s/%s. DO NOT EDIT.\n\n", from, name)
	return header + strings.NewReplacer(
		"package "+from+"\n", "package "+to+"\n",
		"/storedb/"+from+"/", "/storedb/"+to+"/",
	).Replace(text)
}
