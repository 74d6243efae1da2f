"""The values that the driver makes. None of them repeats, so no codec gains by repetition alone."""

import json
import random
import uuid
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

# A load takes them in turn. They have more bytes than any batch, so none repeats within one.
EVENTS = 40_000
_TYPES = ("page.viewed", "cart.item_added", "cart.item_removed", "order.placed", "order.shipped")
_PLACES = (("DE", "Berlin", "EUR"), ("US", "Chicago", "USD"), ("JP", "Osaka", "JPY"),
           ("BR", "Recife", "BRL"), ("FR", "Lyon", "EUR"), ("IN", "Pune", "INR"))
_SYSTEMS = ("X11; Linux x86_64", "Windows NT 10.0; Win64; x64", "Macintosh; Intel Mac OS X 14_5")


def _event(dice: random.Random, at: datetime) -> dict[str, object]:
    country, city, currency = dice.choice(_PLACES)
    return {
        "event_id": str(uuid.UUID(int=dice.getrandbits(128), version=4)),
        "type": dice.choice(_TYPES),
        "occurred_at": at.isoformat(timespec="milliseconds"),
        "source": f"storefront-{dice.randrange(12)}",
        "session_id": dice.randbytes(16).hex(), "trace_id": dice.randbytes(16).hex(),
        "user": {"id": dice.randrange(10**7), "country": country, "city": city},
        "client": {"ip": f"10.{dice.randrange(256)}.{dice.randrange(256)}.{dice.randrange(256)}",
                   "user_agent": f"Mozilla/5.0 ({dice.choice(_SYSTEMS)}) "
                                 f"Firefox/{dice.randrange(120, 132)}.0"},
        "items": [{"sku": f"SKU-{dice.randrange(10**5):05}", "quantity": dice.randint(1, 4),
                   "price_cents": dice.randrange(199, 20_000)} for _ in range(dice.randint(1, 3))],
        "currency": currency, "status": dice.choice(("accepted", "pending")),
    }


def events(count: int) -> Iterator[str]:
    """Yields a shop's JSON events of about 550 bytes. They are the same in each benchmark."""
    dice, at = random.Random(1), datetime(2026, 1, 1, tzinfo=UTC)
    for _ in range(count):
        at += timedelta(milliseconds=dice.randrange(20))
        yield json.dumps(_event(dice, at), separators=(",", ":"))


def write_events(folder: Path) -> Path:
    file = folder / "events"
    file.write_text("\n".join(events(EVENTS)))
    return file
