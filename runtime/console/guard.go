package console

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

func setHeaders(h http.Header) {
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; "+
		"img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; "+
		"frame-ancestors 'none'")
	h.Set("Cache-Control", "no-store")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin") // with no-referrer, forms would send Origin: null
	h.Set("X-Content-Type-Options", "nosniff")
}

// parseOrigins returns the configured origins as browsers spell them.
func parseOrigins(c Config) (origins []*url.URL, err error) {
	ports := map[string]string{"http": ":80", "https": ":443"}
	for _, given := range c.Origins {
		text := strings.ToLower(strings.TrimSuffix(given, "/"))
		u, err := url.Parse(text)
		if err != nil || ports[u.Scheme] == "" || u.Host == "" || text != u.Scheme+"://"+u.Host {
			return nil, fmt.Errorf("console: %q is not an origin, such as https://ops.example.com",
				given)
		}
		u.Host = strings.TrimSuffix(u.Host, ports[u.Scheme])
		origins = append(origins, u)
	}
	return origins, nil
}

// admit returns the rights of a request's user, or the reason for refusing the request.
func (h *Handler) admit(r *http.Request) (Access, error) {
	switch {
	case !h.knownHost(r.Host):
		return Access{}, errors.New("unknown Host; add the console's address to Config.Origins")
	case !h.sameOrigin(r):
		return Access{}, errors.New("the request did not come from one of the console's origins")
	}

	access, err := h.config.Authorise(r)
	if err != nil || strings.TrimSpace(access.Actor) == "" {
		return Access{}, errors.New("you are not authorised to use this console")
	}
	return access, nil
}

// knownHost prevents DNS rebinding, in which another site's name resolves to this server.
func (h *Handler) knownHost(host string) bool {
	return isLoopback(host) || slices.ContainsFunc(h.origins, func(u *url.URL) bool {
		return strings.EqualFold(u.Hostname(), hostname(host))
	})
}

// sameOrigin allows other sites only to link to the console.
func (h *Handler) sameOrigin(r *http.Request) bool {
	origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
	if origin == "" {
		foreign := site == "cross-site" || site == "same-site"
		return (r.Method == http.MethodGet || r.Method == http.MethodHead) &&
			(!foreign || r.Header.Get("Sec-Fetch-Dest") == "document")
	}
	return isLoopback(r.Host) && (origin == "http://"+r.Host || origin == "https://"+r.Host) ||
		slices.ContainsFunc(h.origins, func(u *url.URL) bool { return u.String() == origin })
}

func hostname(address string) string { return (&url.URL{Host: address}).Hostname() }

func isLoopback(address string) bool {
	name := hostname(address)
	return strings.EqualFold(name, "localhost") || net.ParseIP(name).IsLoopback()
}
