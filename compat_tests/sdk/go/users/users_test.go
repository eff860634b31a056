package users

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"pykbroker"
)

// The first user is the super user, although another name sorts before it.
func TestUsers(t *testing.T) {
	kafka := pykbroker.Start(t, pykbroker.Topics("orders"), pykbroker.User("zoe", `t"e=a`), pykbroker.User("ann", "milk"),
		pykbroker.Setting("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	for login, want := range map[plain.Auth]error{
		{User: "zoe", Pass: `t"e=a`}: nil,
		{User: "ann", Pass: "milk"}:  kerr.TopicAuthorizationFailed,
	} {
		client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addresses...), kgo.SASL(login.AsMechanism()),
			kgo.DisableIdempotentWrite())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, want) {
			t.Errorf("%s got %v, want %v", login.User, err, want)
		}
	}
}
