// Package skew tests today's code against earlier releases. Each generatedN directory holds the
// frozen output of one version of the generator, and is never regenerated:
//
//   - generated0: a project from commit 8041fb7b, before the tables had versions.
//   - generated1: the first code that was generated for package storage.
//   - generated3: release 573e03c0, with its API and a populated database for each engine.
//
// To freeze a release, run scripts/freeze.sh NAME on its commit.
package skew
