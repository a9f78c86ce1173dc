import os
import sys

import leasehold
from support import Chat, chat

key, text = sys.argv[1:]
with leasehold.Client(os.environ["SERVER"], os.environ["TOKEN"]) as client:
    task = client.start(chat, Chat(customer="ann"), id="chat-1")
    print(task.request("say", text, str, key=key, timeout=600))
