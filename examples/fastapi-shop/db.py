"""The shop's own database. `python db.py` creates it."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

Session = async_sessionmaker()


class Base(DeclarativeBase):
    pass


class Product(Base):
    __tablename__ = "products"
    sku: Mapped[str] = mapped_column(primary_key=True)
    cents: Mapped[int]
    stock: Mapped[int]


class StockChange(Base):
    __tablename__ = "stock_changes"
    key: Mapped[str] = mapped_column(primary_key=True)
    sku: Mapped[str]
    amount: Mapped[int]


@asynccontextmanager
async def connect() -> AsyncIterator[None]:
    engine = create_async_engine(os.environ.get("SHOP_DATABASE", "sqlite+aiosqlite:///shop.db"), pool_pre_ping=True)
    Session.configure(bind=engine)
    try:
        yield
    finally:
        await engine.dispose()


async def create() -> None:
    async with connect(), Session.begin() as session:
        await (await session.connection()).run_sync(Base.metadata.create_all)
        if not await session.get(Product, "lamp"):
            session.add(Product(sku="lamp", cents=4900, stock=10))


if __name__ == "__main__":
    asyncio.run(create())
