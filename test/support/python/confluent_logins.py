"""librdkafka logs in with each of the given settings, and prints the topics that it sees, or "refused"."""
import json
import sys
import time
from confluent_kafka import KafkaException, Producer


def outcome(settings):
    token = settings.pop("token", None)
    if token is not None:
        settings["oauth_cb"] = lambda _: (token, time.time() + 3600)
    errors = []
    client = Producer({**settings, "error_cb": errors.append})
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        client.poll(0)
        if any(error.name() in ("_AUTHENTICATION", "_SSL") for error in errors):
            return "refused"
        try:
            return ",".join(client.list_topics(timeout=0.5).topics)
        except KafkaException:
            pass
    return str(errors)


print(json.dumps([outcome(settings) for settings in json.loads(sys.argv[1])]))
