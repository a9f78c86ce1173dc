// Package access authenticates and authorizes requests to the console and the API.
//
// A handler behind [Access.Guard] is called only for a user with the required role, and never for a state-changing
// cross-site request that uses a session. Passwords and tokens are stored only as hashes. A session ends when it
// expires, or when its user, password or cookie key is removed from the configuration.
//
// Sessions are encrypted cookies without server-side state, so signing out does not end a copied session. Removing the
// key or the user does. Proxy headers are never used to authenticate.
package access
