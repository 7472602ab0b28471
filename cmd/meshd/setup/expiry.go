package setup

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// shortLife is the time within which a login has to end to be useless in a hosts.toml.
const shortLife = 7 * 24 * time.Hour

// tokenUsers are the user names that come with a password for minutes or hours.
var tokenUsers = []string{
	"AWS",                                  // Amazon ECR
	"oauth2accesstoken", "_dcgcloud_token", // Google
	"00000000-0000-0000-0000-000000000000", // Azure
	"gitlab-ci-token",
}

// splitLogin returns the user and the password in an Authorization header. A token has no user.
func splitLogin(login string) (user, password string) {
	if token, ok := strings.CutPrefix(login, "Bearer "); ok {
		return "", token
	}
	text, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(login, "Basic "))
	user, password, _ = strings.Cut(string(text), ":")
	return user, password
}

// expiresSoon reports whether an Authorization header shows that it ends within shortLife.
func expiresSoon(login string) bool {
	user, password := splitLogin(login)
	if slices.Contains(tokenUsers, user) || strings.HasPrefix(password, "ghs_") { // GitHub Actions
		return true
	}
	jwt := strings.Split(password, ".")
	if len(jwt) != 3 {
		return false
	}
	var claims struct{ Exp float64 }
	text, _ := base64.RawURLEncoding.DecodeString(jwt[1])
	_ = json.Unmarshal(text, &claims) // else it is an ordinary password
	return claims.Exp > 0 && claims.Exp < float64(time.Now().Add(shortLife).Unix())
}

// hasOnlyExpiringLogins reports whether a registry is Amazon ECR, which has no lasting passwords.
func hasOnlyExpiringLogins(registry string) bool { return strings.Contains(registry, ".dkr.ecr") }
