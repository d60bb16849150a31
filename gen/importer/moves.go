package importer

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

// findMoves returns the new origins of the messages whose files have moved, by their recorded
// origins. A message has moved if its recorded file is gone, and this import has a message of the
// same name in a file of the same name. Among several such files, the one that has kept the most of
// its directories is chosen.
func (c *converter) findMoves() map[string]string {
	byBaseName := map[string][]*event{}
	for _, e := range c.events {
		byBaseName[baseOfOrigin(e.origin)] = append(byBaseName[baseOfOrigin(e.origin)], e)
	}

	recorded := listedOrigins(string(c.Existing))
	for _, old := range c.existingEvents {
		recorded = append(recorded, old.origin)
	}
	recorded = distinct(recorded...)

	// Each message takes the recorded origins that are most like its own. Those include its own, if
	// the message has not moved.
	closest := map[*event]int{}
	for _, origin := range recorded {
		for _, e := range byBaseName[baseOfOrigin(origin)] {
			if origin == e.origin || c.isFileGone(origin) {
				closest[e] = max(closest[e], commonEnding(origin, e.origin))
			}
		}
	}

	moves := map[string]string{}
	for _, origin := range recorded {
		if !c.isFileGone(origin) {
			continue
		}
		for _, e := range byBaseName[baseOfOrigin(origin)] {
			common := commonEnding(origin, e.origin)
			other, hasOther := moves[origin]
			switch {
			case common < closest[e]:
			case !hasOther || common > commonEnding(origin, other):
				moves[origin] = e.origin
			case common == commonEnding(origin, other):
				c.fail(e.at.pos(), "%s may have moved to %s or to %s; correct its path in the "+
					"catalogue's comments, then import again", origin, other, e.origin)
			}
		}
	}
	return moves
}

// isFileGone reports whether an origin names a file that does not exist.
func (c *converter) isFileGone(origin string) bool {
	file := c.fileOfOrigin(origin)
	if file == "" {
		return false
	}
	_, err := os.Stat(file)
	return errors.Is(err, fs.ErrNotExist)
}

// baseOfOrigin returns an origin without the directories of its file.
func baseOfOrigin(origin string) string {
	file, name, _ := strings.Cut(origin, "#")
	return path.Base(file) + "#" + name
}

// commonEnding returns how many final elements the paths of two origins have in common.
func commonEnding(a, b string) (n int) {
	elements := func(origin string) []string {
		file, _, _ := strings.Cut(origin, "#")
		return strings.Split("./"+file, "/")
	}
	first, second := elements(a), elements(b)
	slices.Reverse(first)
	slices.Reverse(second)
	for n < min(len(first), len(second)) && first[n] == second[n] {
		n++
	}
	return n
}

// withMoves returns a catalogue in whose list of seen origins the moved ones are replaced.
// Otherwise a later namesake would be taken for the moved message.
func (c *converter) withMoves(data []byte) []byte {
	return seenLine.ReplaceAllFunc(data, func(line []byte) []byte {
		words := strings.Split(string(line), " ")
		for i, word := range words {
			if moved, ok := c.moves[word]; ok {
				words[i] = moved
			}
		}
		return []byte(strings.Join(words, " "))
	})
}
