package console

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

const (
	revealCookie = "outboxgen_reveal"
	revealFor    = 15 * time.Minute
	maxReason    = 300 // characters
)

// reveal is a user's request to see personal data, kept in a cookie. It grants nothing and so needs
// no signature: every page asks the authoriser again, and is audited.
type reveal struct {
	Actor, Reason string
	Until         time.Time
	// Key encrypts search terms, which keeps them out of access logs and the browser's history.
	Key [16]byte
}

var errMasked = problem{http.StatusForbidden, "Personal data is masked",
	"Searching by key or error needs personal data to be revealed. Such a search ends when the " +
		"data is hidden again."}

func (r *request) readReveal() *reveal {
	cookie, err := r.http.Cookie(revealCookie)
	if err != nil || !r.Reveal {
		return nil
	}
	var v reveal
	data, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	if err != nil || json.Unmarshal(data, &v) != nil || v.Actor != r.Actor ||
		time.Now().After(v.Until) || checkReason(v.Reason) != nil {
		return nil
	}
	return &v
}

func checkReason(reason string) error {
	if strings.TrimSpace(reason) == "" || utf8.RuneCountInString(reason) > maxReason ||
		!eventstore.Storable(reason) {
		return invalid("Give a reason of up to %d characters for the audit log.", maxReason)
	}
	return nil
}

// Revealed reports whether the user has asked to see personal data, and may search it.
func (r *request) Revealed() bool { return r.reveal != nil }

// isUnmasked reports whether this page shows personal data. It decides both what is masked and
// whether render writes an audit entry.
func (r *request) isUnmasked() bool { return r.Revealed() && r.route.reveals }

func (r *request) revealForm() error {
	if !r.Reveal {
		return forbidden("reveal personal data")
	}
	return r.render("reveal", "Reveal personal data", r.back())
}

func (r *request) startReveal() error {
	if !r.Reveal {
		return forbidden("reveal personal data")
	}
	v := reveal{Actor: r.Actor, Reason: r.form.Get("reason"), Until: time.Now().Add(revealFor)}
	_, _ = rand.Read(v.Key[:]) // never fails
	data, err := json.Marshal(v)
	if err := cmp.Or(checkReason(v.Reason), err); err != nil {
		return err
	}
	return r.setReveal(base64.RawURLEncoding.EncodeToString(data), int(revealFor.Seconds()))
}

func (r *request) endReveal() error { return r.setReveal("", -1) }

// setReveal sets no Path, so the browser limits the cookie to the console's prefix.
func (r *request) setReveal(value string, seconds int) error {
	http.SetCookie(r.w, &http.Cookie{
		Name: revealCookie, Value: value, MaxAge: seconds, HttpOnly: true,
		SameSite: http.SameSiteStrictMode,
		Secure:   strings.HasPrefix(r.http.Header.Get("Origin"), "https:"),
	})
	return r.redirect(r.back())
}

// back returns the console page to which a form returns. Encrypted search terms end with their
// reveal, and the same page without them would select more rows, so it then returns the overview.
func (r *request) back() string {
	page, query, _ := strings.Cut(strings.TrimPrefix(r.form.Get("back"), "./"), "?")
	values, err := url.ParseQuery(query)
	isKnown := page != "reveal" && r.routeOf(http.MethodGet, page).serve != nil
	if err != nil || !isKnown || values.Has("private") {
		return "./"
	}
	return address(page, values)
}

// shownRows describes the content of a page for the audit log.
type shownRows struct {
	selection string
	rows      int
	hasResult bool // a query has finished
}

// noteShown describes the page's rows in its audit entry. The entry is written in any case.
func (r *request) noteShown(selection string, rows int) {
	r.shown.selection, r.shown.rows = selection, rows
}

// auditReveal records a page that shows personal data. If it fails, the page must not be sent. Each
// poll that returns rows gets an entry, but a placeholder does not.
func (r *request) auditReveal() error {
	isPlaceholder := r.Waiting && !r.shown.hasResult
	if !r.isUnmasked() || isPlaceholder {
		return nil
	}
	entry := operation.Entry{
		Store: r.store, ID: uuid.Must(uuid.NewV7()), Actor: r.Actor, Reason: r.reveal.Reason,
		Command: "reveal " + r.Page, Selection: cmp.Or(r.shown.selection, "all"),
	}
	return entry.Add(r.http.Context(), r.shown.rows)
}

// private masks text that may contain personal data, unless that is revealed.
func (r *request) private(text string) string {
	if r.isUnmasked() || text == "" {
		return text
	}
	return scrub.Hidden
}

func (v *reveal) cipher() cipher.AEAD {
	block, _ := aes.NewCipher(v.Key[:]) // neither fails with a key of this size
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

func (v *reveal) seal(terms url.Values) string {
	sealed := v.cipher().Seal(nil, nil, []byte(terms.Encode()), nil)
	return base64.RawURLEncoding.EncodeToString(sealed)
}

func (v *reveal) open(text string) (url.Values, error) {
	data, err := base64.RawURLEncoding.DecodeString(text)
	if v == nil || err != nil {
		return nil, errMasked
	}
	if data, err = v.cipher().Open(nil, nil, data, nil); err != nil {
		return nil, errMasked
	}
	return url.ParseQuery(string(data))
}
