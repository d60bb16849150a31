"""Runs moto on the loopback port given as the argument."""

import logging
import sys
from functools import cache

from flask import request
from moto.moto_server.werkzeug_app import (
    DomainDispatcherApplication,
    create_backend_app,
)
from moto.sqs.models import Message, Queue
from werkzeug.serving import run_simple

visible = Queue.messages.fget
current_attributes = Queue.attributes.fget
cached_attributes = cache(current_attributes)


def attributes(queue: Queue) -> dict[str, object]:
    """Avoid counting a queue's messages six times for every message sent."""
    if "Queue" in request.headers.get("X-Amz-Target", ""):
        cached_attributes.cache_clear()
        return current_attributes(queue)
    return cached_attributes(queue)


def unlock_expired(queue: Queue) -> list[Message]:
    """Unlock expired messages together; moto would deliver a group's last one first."""
    messages = visible(queue)
    queue.pending_messages.difference_update(messages)
    return messages


Queue.attributes = property(attributes)
Queue.messages = property(unlock_expired)
logging.getLogger("werkzeug").setLevel(logging.ERROR)
# One thread, because concurrent requests can lose messages in moto.
app = DomainDispatcherApplication(create_backend_app)
run_simple("127.0.0.1", int(sys.argv[1]), app)
