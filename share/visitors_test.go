package share

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"dfs/internal/wire/accountpb"
	"dfs/tests/support/accounttest"
	"dfs/tests/support/expect"
)

func (h *household) link(t *testing.T, user *User, name, password string) Knock {
	accounttest.Write(t, user.Files, name)
	_, secret, err := h.accounts.MakeLink(t.Context(), user, name, 1, password)
	must(t, err)
	return Knock{From: client, Secret: secret, Password: password}
}

func (h *household) visit(ctx context.Context, k Knock) error {
	visit, _, err := h.accounts.Visit(ctx, k)
	if err == nil {
		h.accounts.Leave(visit)
	}
	return err
}

func TestGuessesAtLinksHoldUpOnlyGuesses(t *testing.T) {
	t.Parallel()
	h := startHousehold(t)
	anna := h.logIn(t, "anna")
	open, locked := h.link(t, anna, "/anna/open", ""), h.link(t, anna, "/anna/locked", "open sesame")
	must(t, errors.Join(h.visit(t.Context(), open), h.visit(t.Context(), locked)))
	for want, guess := range map[error]Knock{ErrNoLink: {From: client, Secret: "guess"},
		ErrWrongLogin: {From: client, Secret: locked.Secret, Password: "guess"}} {
		began := time.Now()
		if err := h.visit(t.Context(), guess); !errors.Is(err, want) || time.Since(began) < WrongPasswordDelay {
			t.Errorf("a guess gives %v after %v", err, time.Since(began))
		}
	}
	expect.Value(h.accounts.visitors.guesses.Check(t.Context(), Network(client), func() (bool, error) { // a guess in progress
		must(t, h.visit(t.Context(), open))
		expect.Value(h.accounts.ByPassword(t.Context(), client, "ben", accounttest.Password))
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if err := h.visit(ctx, locked); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a password was judged out of its turn: %v", err)
		}
		return true, nil
	}))
}

func TestARenameOfALinkedFileWaitsForNoCopy(t *testing.T) {
	t.Parallel()
	h := startHousehold(t)
	anna := h.logIn(t, "anna")
	link := h.link(t, anna, "/anna/a", "")
	must(t, h.accounts.copies.Acquire(t.Context(), copiesMax))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	must(t, h.accounts.MoveWithLinks(ctx, anna, "/anna/a", "/anna/b", func(user *User) error {
		return user.Move(ctx, "/anna/a", "/anna/b", 0)
	}))
	must(t, h.visit(t.Context(), link))
}

func TestAnOwnerLearnsThatALinkDidNotEndDuringItsMove(t *testing.T) {
	t.Parallel()
	h := startHousehold(t)
	anna, ben := h.logIn(t, "anna"), h.logIn(t, "ben")
	accounttest.Write(t, anna.Files, "/shared/a")
	link, _, err := h.accounts.MakeLink(t.Context(), ben, "/shared/a", 1, "")
	must(t, err)
	must(t, h.accounts.MoveWithLinks(t.Context(), ben, "/shared/a", "/shared/b", func(user *User) error {
		must(t, user.Move(t.Context(), "/shared/a", "/shared/b", 0))
		expect.Match(t, "has been moved", fmt.Sprint(h.accounts.EndLink(t.Context(), anna, link.GetId())))
		return nil
	}))
}

func TestALinkThatEndsWhileItsMoveWaitsStaysEnded(t *testing.T) {
	t.Parallel()
	h := startHousehold(t)
	anna := h.logIn(t, "anna")
	h.link(t, anna, "/anna/dir/a", "")
	accounttest.Write(t, anna.Files, "/anna/diary")
	must(t, h.accounts.copies.Acquire(t.Context(), copiesMax))
	moved := make(chan error, 1)
	go func() {
		moved <- h.accounts.MoveWithLinks(t.Context(), anna, "/anna/dir", "/shared/dir", func(user *User) error {
			return user.Move(t.Context(), "/anna/dir", "/shared/dir", 0) // a folder is copied across a quota's border
		})
	}()
	for anna.mover.copying.TryLock() { // until the copy waits for its turn
		anna.mover.copying.Unlock()
		select {
		case err := <-moved:
			t.Fatalf("the move has not waited: %v", err)
		case <-time.After(time.Millisecond):
		}
	}
	must(t, h.Homes.Rename("/anna/diary", "/anna/dir/a"))
	h.accounts.copies.Release(copiesMax)
	must(t, <-moved)
	h.WantNames(t, "/shared/dir", "a")
	own := expect.Value(h.accounts.Links(t.Context(), anna, accountpb.ListLinksRequest_SCOPE_OWN, "/"))
	expect.Match(t, "moved or deleted", own.GetLinks()[0].GetEnded())
}
